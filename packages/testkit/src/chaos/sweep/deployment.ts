import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ChaosError } from '../chaos-error.ts';
import { chaosLab, type ChaosLab } from '../lab/chaos-lab.ts';
import { temporaryFiles } from '../lab/leftovers.ts';
import type { Line, NodeProcess } from '../lab/node-process.ts';
import type { ServiceProcess } from '../lab/service-process.ts';
import { now } from '../process/child.ts';
import { isListening } from '../process/machine.ts';
import { until } from '../process/wait.ts';
import type { ScriptOptions } from './options.ts';
import { Probe } from './probe.ts';
import { endOf, Task, type Action } from './task.ts';
import { Traffic } from './traffic.ts';

/** Short, since many trials wait for them, but long enough for a busy machine. */
const settings = ['lease=2500', 'heartbeat=500', 'closedGrace=300'].flatMap((each) => ['--set', each]);

/** For a service that has connected to open its port, or for one with a port to connect, in ms. */
const secondSign = 5_000;

/** The nodes that `Cluster.local` would have started, as `under-chaos.ts` of the package `muster` describes them. */
type LocalNodes = Required<Pick<ScriptOptions, 'jobs' | 'nodes' | 'args' | 'env'>> & {
  readonly isEmbedded?: boolean;
  readonly warnings?: readonly string[];
};

/** What a service does before its first request. Some have no port, and some connect only when they need to. */
interface Habits {
  readonly connects: boolean;
  readonly listens: boolean;
}

/** A user's service and its nodes in a lab. */
export class Deployment {
  lab!: ChaosLab;
  traffic!: Traffic;
  service!: ServiceProcess;
  /** The nodes that the service is told to use. */
  listed: readonly string[] = [];
  /** Whether the service has had no load since its start. */
  isFresh = false;
  /** Whether the service ends by itself, and so is its own load. */
  isScript = false;
  /** By id: the queued jobs that were failed, delayed or scheduled at the last look, with what they have thrown. */
  readonly unfinished: Map<string, { readonly job: string; readonly thrown: string | undefined }> = new Map();
  readonly probe: Probe;
  readonly timeout: number;
  readonly #options: ScriptOptions;
  readonly #dir = mkdtempSync(join(tmpdir(), 'muster-sweep-'));
  readonly #list = join(this.#dir, 'nodes');
  /** The service has a temporary folder of its own, since nothing can clean up there after SIGKILL. */
  readonly #temporary = join(this.#dir, 'temporary');
  readonly #compileCache = { NODE_COMPILE_CACHE: join(this.#dir, 'compiled') };
  /** While this file exists, the nodes blame no job for a killed executor. */
  readonly killMark: string = join(this.#dir, 'kill');
  readonly #tasks: Task[] = [];
  #local: LocalNodes | undefined;
  #isOpen = false;
  #mustLive = false;
  #habits: Habits | undefined;

  constructor(options: ScriptOptions) {
    this.#options = options;
    this.timeout = options.timeout ?? 30_000;
    mkdirSync(this.#temporary);
    this.probe = new Probe(join(this.#dir, 'probe.cjs'));
  }

  get isLocal(): boolean {
    return this.#local !== undefined;
  }

  /** Whether the service uses `Cluster.start`. */
  get isEmbedded(): boolean {
    return this.#local?.isEmbedded === true;
  }

  /** About options of the service that its nodes do not get. */
  get warnings(): readonly string[] {
    return this.#local?.warnings ?? [];
  }

  /** What the sweep does not cover of this deployment, each with its remedy. */
  get untried(): string[] {
    return [];
  }

  /** These lead past the proxies, where no fault meets a connection. */
  get addresses(): string[] {
    return this.#isOpen ? this.listed.map((id) => this.lab.node(id).address) : [];
  }

  /** Starts the nodes and the service, unless they run. `hasOwnNodes`: `Cluster.local` starts real local nodes instead. */
  async open(hasOwnNodes = false): Promise<void> {
    if (this.#isOpen) return;
    const { jobs, nodes = 2, env = {} } = this.#local ?? this.#options;
    const own = [...(this.#local?.args ?? []), ...(this.#options.args ?? [])];
    const args = ['--spares', '0', ...settings, ...own, '--peers', `file:${this.#list}`];
    this.lab = await chaosLab({
      jobs: jobs ?? '',
      nodes: jobs && !hasOwnNodes ? nodes : 0,
      args,
      env: { ...env, MUSTER_CHAOS_KILL: this.killMark },
      coordinator: false,
    });
    this.#isOpen = true;
    this.traffic = new Traffic();
    for (const [id, proxy] of this.lab.proxies) this.traffic.watch(id, proxy);
    this.list([...this.lab.nodes.keys()]);
    try {
      await this.startService();
    } catch (error) {
      const wanted = this.#wantedNodes();
      if (wanted === undefined) throw error;
      const { NODE_OPTIONS, NODE_COMPILE_CACHE } = this.lab.env;
      this.#local = { ...wanted, env: { ...wanted.env, NODE_OPTIONS, NODE_COMPILE_CACHE } };
      // An interrupted sweep must not leave the secrets of an environment on disk.
      writeFileSync(join(this.#dir, 'local.json'), JSON.stringify({ jobs: wanted.jobs, nodes: wanted.nodes }));
      await this.stop();
      await this.open();
    }
  }

  list(ids: readonly string[]): void {
    this.listed = ids;
    writeFileSync(`${this.#list}.new`, ids.map((id) => this.lab.proxy(id).address).join('\n'));
    renameSync(`${this.#list}.new`, this.#list);
  }

  /** Starts the service unless it runs, and waits until it is ready. */
  async startService(): Promise<void> {
    if (this.#mustLive) return this.untilConnected();
    if (this.isScript) return;
    this.#launch();
    this.#mustLive = this.isFresh = true;
    this.#habits ??= await this.#learnHabits();
    await this.untilConnected();
    if (this.#habits.listens) await this.until('the service listens', () => this.#listens());
  }

  /** From now on, the end of the service is no failure. */
  expectEnd(): void {
    this.#mustLive = false;
  }

  async untilConnected(): Promise<void> {
    if (this.#habits?.connects && this.listed.length > 0)
      await this.until('the service is connected to all nodes', () => this.#isConnected());
  }

  /** The sessions of the service that a node has opened and not ended. */
  sessionsAt(node: NodeProcess): Line[] {
    const own = node
      .lines('session-opened')
      .filter((line) => this.traffic.incarnations.has(String(line['incarnation'])));
    return node.ending === undefined ? own.filter((line) => endOfSession(node, line) === undefined) : [];
  }

  /** The objects of the service and all temporary files, in one line each. */
  async stock(): Promise<string[]> {
    const { nodes, temporary } = this.lab;
    const objects = await Promise.all(
      Array.from(nodes.values(), (node) =>
        until(`node ${node.id} lists its objects`, () => node.objects(), this.timeout),
      ),
    );
    return [
      ...objects
        .flat()
        .flatMap(({ key, coordinator }) =>
          this.traffic.incarnations.has(coordinator) ? `object ${key}, which the service has not dropped` : [],
        ),
      ...temporaryFiles(this.#temporary).map((path) => `temporary file ${path} of the service`),
      ...temporaryFiles(temporary).map((path) => `temporary file ${path} of a job`),
    ];
  }

  beginLoad(): Task {
    const { load } = this.#options;
    this.isFresh = false;
    if (load !== undefined && !this.isScript) return this.begin(load);
    this.#launch();
    const { service } = this;
    return this.begin(async () => {
      if ((await service.ended).code !== 0) throw new Error(`The script ${endOf(service)}`);
    });
  }

  begin(action: Action, mayLeave = false): Task {
    const cluster = {
      MUSTER_NODES: this.addresses.join(),
      MUSTER_SECRET_FILE: this.#isOpen ? this.lab.secretFile : '',
    };
    const task = new Task(
      action,
      { ...this.#compileCache, ...process.env, ...this.#options.env, ...cluster },
      mayLeave,
    );
    this.#tasks.push(task);
    return task;
  }

  /** Resolves with the failure of a task, if it has one. */
  async finish(what: 'load' | 'check' | 'reset', task: Task): Promise<string | undefined> {
    await this.until(`the ${what} ends`, () => task.isOver);
    return task.failure === undefined ? undefined : `The ${what} has failed: ${task.failure}`;
  }

  /** Restores the user's data. */
  async reset(): Promise<void> {
    const { reset } = this.#options;
    const failure = reset && (await this.finish('reset', this.begin(reset, true)));
    if (failure) throw new ChaosError(failure);
  }

  /** @throws after the timeout, if the sweep is aborted, and if the service ends by itself. */
  async until(what: string, holds: () => boolean, ms: number = this.timeout): Promise<void> {
    const look = (): boolean => {
      this.#options.signal?.throwIfAborted();
      if (this.#wantedNodes() !== undefined) throw new ChaosError('The service has called Cluster.local too late.');
      if (!this.#mustLive || this.service.ending === undefined) return holds();
      // It may turn out to be a script.
      if (this.#habits === undefined && this.service.ending.code === 0) return true;
      const advice =
        this.listed.length > 0 || this.isLocal
          ? ''
          : '\nUnless it uses Cluster.start or Cluster.local, name its jobs module (--jobs).';
      const who = `The service (process ${this.service.pid}, ${this.#options.service.join(' ')})`;
      throw new ChaosError(`${who} ${endOf(this.service)}${advice}`);
    };
    await until(what, look, ms);
  }

  /** Whether the condition becomes true in time. */
  async happens(holds: () => boolean, ms: number): Promise<boolean> {
    const deadline = now() + ms;
    await this.until('', () => holds() || now() > deadline, Infinity);
    return holds();
  }

  async pause(ms: number): Promise<void> {
    await this.happens(() => false, ms);
  }

  /** Ends all processes. The next `open` begins with new nodes. */
  async stop(): Promise<void> {
    for (const task of this.#tasks.splice(0)) task.stop();
    if (!this.#isOpen) return;
    this.#isOpen = this.#mustLive = false;
    // Each trial has had its verdict, and nobody waits for the jobs that still run.
    await this.service.kill({ guardian: true });
    for (const node of this.lab.nodes.values()) node.signal('SIGINT');
    await this.lab.close().catch(() => undefined);
    rmSync(this.#list, { force: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #launch(): void {
    const nodes = this.listed.length > 0 ? `file:${this.#list}` : '';
    const env = {
      MUSTER_NODES: nodes,
      MUSTER_SECRET_FILE: this.lab.secretFile,
      ...(this.isLocal && nodes === '' ? { MUSTER_CHAOS_DATA: join(this.#dir, 'data') } : { MUSTER_CHAOS: this.#dir }),
      TMPDIR: this.#temporary,
      NODE_OPTIONS: `${this.lab.env['NODE_OPTIONS'] ?? ''} --require ${JSON.stringify(this.probe.file)}`,
      ...this.#compileCache,
    };
    this.service = this.lab.startService([...this.#options.service], { env });
  }

  async #learnHabits(): Promise<Habits> {
    const { load } = this.#options;
    let listens = false;
    const hasListened = (): boolean => (listens ||= this.#listens());
    await this.until('the service connects or listens', () => this.#isConnected() || hasListened());
    const doesBoth = await this.happens(() => hasListened() && this.#isConnected(), secondSign);
    // What runs jobs unasked may be a script, and only its end shows that.
    if (load === undefined || this.traffic.jobs.size > 0) await this.happens(hasListened, this.timeout);
    this.isScript = !listens && this.service.ending !== undefined;
    this.#mustLive = !this.isScript;
    if (this.isScript) return { connects: false, listens };
    if (load === undefined)
      throw new ChaosError(
        `The service ${listens ? 'listens' : 'does not end within --timeout'}, so it needs a load (--load).`,
      );
    const connects = this.#isConnected();
    // The load shows whether a port is still to come, and whether a service that connects late uses `Cluster.local`.
    const failure = doesBoth ? undefined : await this.finish('load', this.begin(load));
    return { connects, listens: await this.happens(hasListened, failure ? this.timeout : 0) };
  }

  #listens(): boolean {
    return this.service.own.some(isListening);
  }

  #isConnected(): boolean {
    return this.listed.length > 0 && this.listed.every((id) => this.sessionsAt(this.lab.node(id)).length > 0);
  }

  #wantedNodes(): LocalNodes | undefined {
    const file = join(this.#dir, 'local.json');
    if (this.isLocal || !existsSync(file)) return undefined;
    return JSON.parse(readFileSync(file, 'utf8')) as LocalNodes;
  }
}

export function endOfSession(node: NodeProcess, { incarnation, session }: Line): Line | undefined {
  return node.lines('session-ended').find((line) => line['incarnation'] === incarnation && line['session'] === session);
}
