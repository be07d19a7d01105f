// One node of `Cluster.local` as a child process. `NodeProcess` forks `local/node-main.ts`, sends it commands over IPC,
// reads its events and log as JSON lines from an extra descriptor, and stops it in steps that end with SIGKILL.
import { isDoneWithin, messageOf, orUndefined, systemClock, refuseUnknown, within } from '@muster/base';
import { ownFile, warnOnce } from '@muster/base/files';
import { constants } from '@muster/rexi';
import type { ChildProcess } from 'node:child_process';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { dirname } from 'node:path';
import { initOfChildren } from '@muster/worker';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { TailBuffer } from './tail-buffer.ts';
import type { LogLine } from './log.ts';
import { isWarningOfProcess, ServiceLog } from './log.ts';

/** One line of a node's history, as `muster-worker --json` prints it. */
export interface HistoryLine {
  readonly event: string;
  /** Milliseconds since the epoch. */
  readonly at: number;
  readonly incarnation?: string;
  readonly address?: string;
  /** The party that ended a session. */
  readonly by?: string;
  /** Jobs that were killed with it. */
  readonly killed?: number;
}

export interface NodeProcessOptions {
  readonly id: string;
  readonly dataDir: string;
  /** A directory that only these nodes use. They remove it if their parent dies. Default: the parent of `dataDir`. */
  readonly temporary?: string;
  readonly secretFile: string;
  /** The module that exports the jobs. */
  readonly jobs: string;
  /** More options of `muster-worker`. */
  readonly args?: readonly string[];
  /** The constant `drain`, if `args` change it. */
  readonly drainMs?: number | undefined;
  /**
   * The service's log for the node's warnings, and the directory and environment in which the service started its first
   * nodes. @internal
   */
  readonly service?: {
    readonly log: Pick<ServiceLog, 'logger' | 'write'>;
    readonly cwd: string | undefined;
    readonly env: NodeJS.ProcessEnv | undefined;
  };
}

const outputs = ['stdout', 'stderr'] as const;
type Print = (text: string, to: (typeof outputs)[number]) => void;

const command = new URL('../local/node-main.js', import.meta.url);

/** `fork` passes it on, though its types do not say so. */
const withoutWindow = { windowsHide: true };

/** The node's descriptor for its history and log. Jobs, and agents that NODE_OPTIONS loads, print elsewhere. */
const jsonFd = 4;

/** Lines of its history that are kept: each job that it runs has two. */
const maxLines = 10_000;

/** Characters that are kept of what it has printed. */
const maxText = 4_000;

/** Milliseconds that a node has to end by itself before it is asked again, and before it is killed. */
const patience = 1_000;
const exitTimeoutMs = 5_000;
const leaveTimeoutMs = 3_000;

/** Time to read what waits in a pipe, in ms. */
const readingMs = 100;

/** Events after which an actor may lack its latest state. */
const losses: ReadonlyMap<string, string> = new Map([
  ['actor-crashed', 'has crashed, and continues from its last snapshot or its log, if it has one'],
  ['actor-said', 'reports a problem'],
  ['snapshot-lost', 'could not store its snapshot'],
]);

/** Runs a `muster-worker` as a child process that ends with this one, and collects its output and events. */
export class NodeProcess {
  readonly id: string;
  readonly dataDir: string;
  /** Resolves when its process has exited. Those of its jobs may still hold its pipes. @internal */
  readonly exited: Promise<unknown>;
  readonly #service: NodeProcessOptions['service'];
  readonly #history: TailBuffer<HistoryLine> = new TailBuffer(maxLines);
  #address = '';
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;
  /** The time that is added to `exitTimeoutMs` if the snapshots of its actors outlive it: the time of a drain. */
  readonly #savingMs: number;
  #errors = '';
  readonly #printed = { stdout: '', stderr: '' };
  /** Whether the process could not be spawned. */
  #failedToSpawn = false;
  #lineWaiters: (() => void)[] = [];
  #show: Print | undefined;

  constructor(options: NodeProcessOptions) {
    refuseUnknown(
      options,
      ['id', 'dataDir', 'temporary', 'secretFile', 'jobs', 'args', 'drainMs', 'service'],
      'NodeProcess',
    );
    const { id, dataDir, temporary = dirname(dataDir), secretFile, jobs, args = [], drainMs, service } = options;
    this.#service = service;
    this.id = id;
    this.dataDir = dataDir;
    this.#savingMs = args.includes('--snapshots') ? (drainMs ?? constants().drain) : 0;
    const own = ['--id', id, '--data-dir', dataDir, '--jobs', jobs, '--secret', secretFile, '--json-fd', `${jsonFd}`];
    // Its own process group keeps Ctrl-C from it, so that the parent can end its nodes in order. It does not inherit
    // debugger flags either.
    const init = initOfChildren();
    this.#child = fork(ownFile(command), [temporary, ...own, ...args], {
      ...withoutWindow,
      detached: true,
      cwd: service?.cwd,
      env: service?.env,
      ...(init && { execPath: init.path }),
      execArgv: init === undefined ? [] : [init.node],
      stdio: ['ignore', 'pipe', 'pipe', 'ipc', 'pipe'],
    });
    if (init !== undefined) this.#child.once('spawn', () => init.remove());
    this.#child.on('error', () => undefined); // Later ones say nothing new.
    this.#closed = once(this.#child, 'close')
      .catch((error: unknown) => this.#fail(error))
      .then(() => {
        this.#warnOfDeath();
        this.#wake();
      });
    this.exited = new Promise((resolve) => this.#child.once('exit', resolve));
    this.#listen();
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  get ended(): boolean {
    return this.#failedToSpawn || this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  /** The cause of its end, for messages: `SIGKILL`, `exit code 3`. Undefined: nothing. */
  get endedBy(): string | undefined {
    const { exitCode, signalCode } = this.#child;
    return signalCode ?? (exitCode === null ? undefined : `exit code ${exitCode}`);
  }

  /** Whether the node exited with an explanation, as another one with the same options would. */
  get refused(): boolean {
    return this.#child.exitCode === 1 || this.#child.exitCode === 2;
  }

  /** Its output, and the messages of its logger. */
  get errors(): string {
    return this.#errors;
  }

  /** Passes on what its jobs print, and have printed so far. */
  show(write: Print): void {
    this.#show = write;
    for (const name of outputs) if (this.#printed[name] !== '') write(this.#printed[name], name);
  }

  /** Its events, oldest first. If there are many, only the latest are kept. */
  get history(): readonly HistoryLine[] {
    return this.#history.all;
  }

  get address(): string {
    return this.#address;
  }

  /**
   * Resolves with the first matching history line, past or future. Undefined: none came in time, or the node has ended.
   */
  async line(fits: (line: HistoryLine) => boolean, ms: number): Promise<HistoryLine | undefined> {
    // In two steps: if this process was blocked, it reads the node's pending lines between them.
    const late = sleep(ms, undefined, { ref: false }).then(() => sleep(readingMs, 'late' as const, { ref: false }));
    for (;;) {
      const found = this.history.find(fits);
      if (found !== undefined || this.ended) return found;
      const told = new Promise<void>((resolve) => this.#lineWaiters.push(resolve));
      if ((await Promise.race([told, late])) === 'late') return undefined;
    }
  }

  /** Stops the node from keeping this process alive, until `stop` is called. */
  unref(): void {
    for (const held of this.#handles) held.unref();
  }

  /** Sends the addresses of its peers to a node that was started with `--peers parent`. */
  meet(peers: readonly string[]): void {
    if (this.#child.connected) this.#child.send({ do: 'peers', peers }, () => undefined);
  }

  /** From now on, the next run of the program waits for this node. */
  announceEnd(): void {
    if (this.#child.connected) this.#child.send({ do: 'announce-end' }, () => undefined);
  }

  /** Makes the node load its jobs module again. @internal */
  reload(): void {
    if (this.#child.connected) this.#child.send({ do: 'reload' }, () => undefined);
  }

  windDown(): void {
    if (this.#child.connected) this.#child.send({ do: 'wind-down' }, () => undefined);
  }

  /** Makes the node give its queued jobs back, while the others still run. Running ones first get `ms` to finish. */
  async leaveQueues(ms: number = 0): Promise<void> {
    if (this.#address === '' || !this.#child.connected) return;
    for (const held of this.#handles) held.ref();
    // Under `node --watch`, Node sends messages of its own.
    const left = new Promise<void>((done) => this.#child.on('message', (word) => word === 'left-queues' && done()));
    this.#child.send({ do: 'leave-queues', ms }, () => undefined);
    await within(Promise.race([left, this.#closed]), { ms: ms + leaveTimeoutMs, clock: systemClock });
  }

  /** Ends it, and everything that it has started. */
  async stop(): Promise<void> {
    for (const held of this.#handles) held.ref();
    for (const [order, ms] of [
      ['end', patience],
      ['end', exitTimeoutMs + this.#savingMs],
      ['SIGKILL', exitTimeoutMs],
    ] as const) {
      if (order === 'SIGKILL') this.#child.kill(order);
      // The node ignores signals, since they may have been sent to all processes of a service.
      else if (this.#child.connected) this.#child.send(order, () => undefined);
      if (await isDoneWithin(this.#closed, { ms, clock: systemClock })) return;
    }
  }

  /** The handles that keep this process alive as long as the node lives. */
  get #handles(): { ref(): void; unref(): void }[] {
    return [this.#child, this.#child.channel, ...this.#streams].flatMap((held) => held ?? []);
  }

  /** Handles an error of the child: either it could not be spawned, or a message to it failed after it had exited. */
  async #fail(error: unknown): Promise<void> {
    if (this.pid !== 0) {
      await once(this.#child, 'close').catch(() => undefined);
      return;
    }
    this.#failedToSpawn = true;
    this.#errors = `its process cannot be started: ${messageOf(error)}`;
  }

  #warnOfDeath(): void {
    if (this.#savingMs === 0 || this.#address === '' || this.#child.exitCode === 0) return;
    const text = `The node ${this.id} has ended with ${this.endedBy}. Its actors may lack what they did after their last snapshots.`;
    this.#logged({ level: 'warn', msg: text, code: 'MUSTER_ACTOR' }, `death ${this.pid}`);
  }

  /** Standard output, standard error, and the descriptor for JSON lines. They are sockets, whatever their types say. */
  get #streams(): (Socket | null | undefined)[] {
    const { stdio = [] } = this.#child as Partial<ChildProcess>;
    return [stdio[1], stdio[2], stdio[jsonFd]] as (Socket | null | undefined)[];
  }

  #listen(): void {
    const [stdout, stderr, json] = this.#streams;
    const streams = { stdout, stderr };
    for (const name of outputs)
      streams[name]?.setEncoding('utf8').on('data', (text: string) => {
        this.#printed[name] = (this.#printed[name] + text).slice(-maxText);
        this.#note(text);
        this.#show?.(text, name);
      });
    if (json) createInterface({ input: json }).on('line', (line) => this.#handleLine(line));
  }

  #note(text: string): void {
    this.#errors = (this.#errors + text).slice(-maxText);
  }

  #handleLine(text: string): void {
    const line = parsed(text);
    if (line === undefined) return;
    if (isLogLine(line)) {
      if (line.level !== 'info') this.#note(`${line.msg}\n`);
      return this.#logged(line);
    }
    if (line.event === 'ready') this.#address = line.address ?? '';
    if (this.#savingMs > 0 && this.#service?.log.logger === undefined) warnOfLoss(line);
    // A service reads nothing else, and the lines of its jobs would take megabytes.
    if (this.#service === undefined || line.event === 'ready') this.#history.add(line);
    this.#wake();
  }

  /** `key`: warnings of the process with the same key count as one. */
  #logged(line: LogLine, key?: string): void {
    if (this.#service !== undefined) this.#service.log.write(line, key);
    else if (isWarningOfProcess(line)) new ServiceLog(undefined).write(line, key);
  }

  #wake(): void {
    for (const told of this.#lineWaiters.splice(0)) told();
  }
}

/** Warns that an actor may have lost state, once for each event and kind of actor. */
function warnOfLoss({ event, ...facts }: HistoryLine): void {
  const { actor = '', cause, line } = facts as Partial<Record<'actor' | 'cause' | 'line', string>>;
  const what = losses.get(event);
  if (what === undefined) return;
  warnOnce(`${event} ${actor.split('/')[0]}`, `The actor ${actor} ${what}: ${cause ?? line}`, 'MUSTER_ACTOR');
}

function isLogLine(line: HistoryLine | LogLine): line is LogLine {
  return !('event' in line);
}

/** The last line of a node that was killed may be incomplete. */
function parsed(line: string): HistoryLine | LogLine | undefined {
  return orUndefined(() => JSON.parse(line) as HistoryLine | LogLine);
}
