// The agent's side of a node's queue runner. `check` validates the node's options and certificate, `serve` starts the
// runner's process and tells it the queues, and `finish` and `close` end it. The runner's heartbeats become the node's
// warnings, metrics and log lines. A runner that dies or hangs is restarted.

/* oxlint-disable no-restricted-globals -- this is the shell that owns the runner's process */
import { hostAndPort, isLoopback, messageOf, orUndefined, within } from '@muster/base';
import { readGiven, withPipeTexts } from '@muster/base/os';
import type {
  Clock,
  Constants,
  FromRunner,
  Keyring,
  NodeFacts,
  QueueRequest,
  QueueTrouble,
  RunnerSetup,
  Timer,
  ToRunner,
} from '@muster/rexi';
import { authorityOf, checkTls, ClusterError, isOfQueue, shownJobs, temporaryMark, workHandler } from '@muster/rexi';
import type { X509Certificate } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join, resolve } from 'node:path';
import { hasSnapshots, keepsSnapshotsInLogs, wakes } from '@muster/actor/node';
import type { ActorLogs, StorageOptions } from '@muster/actor/node';
import type { CoreOptions, JobEntry, Log, RunnerChild, Spawned } from '@muster/worker/extension';
import { Respawner } from '@muster/worker/extension';
import { FormerQueues } from './former-queues.ts';
import type { QueueGate } from './queue-gate.ts';

/** The options of a node that `QueueRunner` needs. */
export interface RunnerOptions extends CoreOptions, StorageOptions {
  /** Starts the runner: a child process, or its stand-in in a service. */
  readonly startRunner: () => RunnerChild;
}
type Table = ReadonlyMap<string, JobEntry>;
type Seen = Extract<FromRunner, { is: 'seen' }>;

interface Around {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly log: Log;
  readonly logs: ActorLogs;
  readonly keyring: Keyring;
  readonly gate: QueueGate;
  readonly address: () => string;
}

/** One process of the runner. */
interface RunnerProcess extends Spawned {
  readonly child: RunnerChild;
  /** It has finished, or exited. */
  readonly finished: Promise<unknown>;
}

/** After a runner has lived this long, the restart backoff is reset. */
const soundMs = 60_000;
/** How long a runner has for killing its jobs and reporting that, beyond their grace. */
const reportMs = 1_500;
/** Shorter trouble is usual while nodes start. */
const quietMs = 5_000;
/** The delay before the search for former queues, which is not urgent when a node starts. */
const searchMs = 2_000;
/** Longer than a queue of another service is without an owner in a failover. */
const reviewMs = 15_000;
const inspectTimeoutMs = 4_000;
const maxErrorOutput = 2_000;
const awayEvents = {
  level: 'warn',
  begun: 'a queue cannot be reached',
  over: 'a queue is reached again',
  warning: 'A queue cannot be reached; see the log.',
} as const;
const duplicateEvents = {
  level: 'error',
  begun: 'a queue exists twice',
  over: 'only one of two queues of a name is in sight',
  warning: 'A queue exists twice. Delete no data directory: the log says how to keep the jobs of both.',
} as const;
const inboxEvents = {
  level: 'error',
  begun: 'a queue cannot read its inbox',
  over: 'a queue reads its inbox again',
  warning: 'A queue cannot read its inbox; see the log.',
} as const;

/**
 * Supervises a node's runner: the process that runs the queued jobs of the jobs module and wakes its actors. Starts it
 * once the module needs one.
 */
export class QueueRunner {
  readonly #options: RunnerOptions;
  readonly #around: Around;
  readonly #respawner: Respawner<RunnerProcess>;
  #tls: RunnerSetup['tls'];
  #queues: readonly string[] = [];
  #jobs: readonly string[] = [];
  #messages: readonly string[] = [];
  #table: Table = new Map();
  readonly #former: FormerQueues | undefined;
  #review: Timer | undefined;
  /** The open requests of observers to the runner, by serial. */
  readonly #inspections: Map<number, (answer: Seen) => void> = new Map();
  #serial = 0;
  /** Why no runner works, and since when. */
  #down: { readonly why: string; readonly since: number } | undefined;
  #troubles: readonly QueueTrouble[] = [];
  /** By queue: the trouble that is in the log. */
  readonly #told: Map<string, QueueTrouble> = new Map();
  #refusal: string | undefined;
  #isLeaving = false;
  /** Whether actors need the runner, and it has what it needs. */
  #wakes = false;
  #closing: Promise<void> | undefined;

  constructor(options: RunnerOptions, around: Around) {
    this.#options = options;
    this.#around = around;
    around.keyring.watch(() => this.tell({ do: 'secrets', secrets: around.keyring.encoded }));
    // Only a node with peers can have had queues.
    const mayHaveHad = options.peers !== undefined && options.rules?.expectsOtherState !== false;
    this.#former = mayHaveHad ? new FormerQueues(around.logs, around.log) : undefined;
    this.#respawner = new Respawner({
      clock: around.clock,
      backoff: { first: 100, max: 10_000 },
      checkMs: around.constants.heartbeat,
      spawn: () => (this.#queues.length === 0 && !this.#wakes ? undefined : this.#spawn()),
      isHung: (silentMs) => this.#isHung(silentMs),
      died: (why) => this.#died(why),
    });
  }

  /** For each queue, the seconds for which it has been unreachable. */
  get unreachable(): [queue: string, seconds: number][] {
    const troubles = this.#currentTroubles();
    return this.#queues.map((name) => [name, (troubles.find(({ queue }) => queue === name)?.ms ?? 0) / 1_000]);
  }

  /** Anyone who can reach the node's health endpoint sees these, so they name nothing. */
  get warnings(): string[] {
    const lasting = this.#currentTroubles().filter(({ ms }) => ms >= quietMs);
    const refused =
      this.#refusal === undefined ? [] : ['A peer has another secret, or a certificate is not accepted; see the log.'];
    return [...new Set(lasting.map((trouble) => eventsFor(trouble).warning)), ...refused];
  }

  get facts(): Pick<NodeFacts, 'queues' | 'formerQueues'> {
    const [queues, formerQueues] = [this.#queues, this.#former?.names ?? []];
    return { ...(queues.length > 0 && { queues }), ...(formerQueues.length > 0 && { formerQueues }) };
  }

  serves(queue: string): boolean {
    return this.#respawner.current !== undefined && this.#queues.includes(queue);
  }

  tell(message: ToRunner): void {
    if (this.#respawner.current !== undefined) send(this.#respawner.current.child, message);
  }

  /** Observers cannot send messages to a queue, so the runner asks for them. @throws ClusterError `unavailable` */
  async look(question: QueueRequest): Promise<unknown> {
    const serial = (this.#serial += 1);
    const answer = new Promise<Seen>((seen) => this.#inspections.set(serial, seen));
    this.tell({ do: 'look', serial, question });
    const { value, error } = (await within(answer, { ms: inspectTimeoutMs, clock: this.#around.clock })) ?? {};
    this.#inspections.delete(serial);
    if (value === undefined) throw new ClusterError('unavailable', error ?? 'The queue does not answer.');
    return value;
  }

  /** @throws ClusterError `bad_options` if the module has a queue, and the node lacks what its runner needs */
  async check(table: Table): Promise<void> {
    const [queue] = queuesIn(table);
    if (this.#options.seams?.executors !== undefined) return;
    await this.#checkWaking(table);
    if (queue === undefined) return;
    if (this.#options.peers === undefined) {
      const text = `The jobs module has the queue "${queue}", so this node must know the others: give their addresses, dns:NAME:PORT or file:PATH. For a single node, give "none".`;
      throw new ClusterError('bad_options', text, { detail: 'peers' });
    }
    this.#tls = await certificateOf(this.#options, queue);
    const { dataDir, logs } = this.#options;
    const mark = join(dataDir, temporaryMark);
    if (logs?.kind === 'memory') await writeFile(mark, '', { mode: 0o600 });
    else await rm(mark, { force: true });
  }

  /**
   * Decides whether the runner must run to wake actors. Unlike a queue, they work without it while a service is
   * connected.
   */
  async #checkWaking(table: Table): Promise<void> {
    const { peers, rules, snapshots } = this.#options;
    const kinds = [...table.values()].flatMap(({ actor }) => actor?.rules ?? []);
    const isOnDisk = typeof snapshots !== 'object' && !keepsSnapshotsInLogs(this.#options);
    // In a drain, the runner carries snapshots to the other nodes.
    const carries = peers !== 'none' && isOnDisk && kinds.some(hasSnapshots);
    if (peers === undefined || rules?.wakesActors === false || !(carries || kinds.some(wakes))) return;
    try {
      this.#tls = await certificateOf(this.#options, '');
      this.#wakes = true;
    } catch (error) {
      if (!kinds.some(wakes)) return;
      const why = `The node needs --runner-cert and --runner-key: ${messageOf((error as Error).cause)}`;
      this.#around.log.write('info', 'reminders and messages of actors wait while no service is connected', { why });
    }
  }

  async reloaded(table: Table, sinceMs: number = 0): Promise<void> {
    try {
      if (this.#respawner.current === undefined) await this.check(table);
      this.serve(table, sinceMs);
    } catch (error) {
      const why = messageOf(error);
      this.#queues = queuesIn(table);
      this.#down ??= { why, since: this.#around.clock.now() };
      this.#around.log.write('error', 'no queue is worked off until the node restarts with other options', { why });
    }
  }

  /** Lets the jobs finish within `ms`. The runner stays, to carry logs away. Undefined: there is none. */
  finish(ms: number): Promise<unknown> | undefined {
    const { clock, constants } = this.#around;
    const runner = this.#respawner.current;
    this.#isLeaving = true;
    this.#respawner.stopRestarting();
    if (runner === undefined) return undefined;
    send(runner.child, { do: 'finish', ms });
    return within(runner.finished, { ms: ms + constants.killGrace + reportMs, clock, holdsProcess: true });
  }

  /** Kills the jobs, gives the runner a moment to report that, and ends it. Undefined: there is none. */
  close(): Promise<void> | undefined {
    const [runner, finished] = [this.#respawner.current, this.#closing ?? this.finish(0)];
    if (runner === undefined) return this.#closing;
    return (this.#closing ??= this.#end(runner, finished));
  }

  async #end({ child }: RunnerProcess, finished: Promise<unknown> | undefined): Promise<void> {
    await finished;
    send(child, { do: 'exit' });
    await this.#respawner.close(2 * this.#around.constants.kill);
  }

  /** The node listens, and `check` has passed. `sinceMs`: for how long it has had this table. */
  serve(table: Table, sinceMs: number = 0): void {
    if (this.#options.seams?.executors !== undefined) return;
    this.#queues = queuesIn(table);
    this.#table = table;
    this.#messages = [...table.keys()].filter((name) => isOfQueue(name, table));
    if (this.#former !== undefined) this.#searchAfter(searchMs - sinceMs, this.#former);
    if (this.#queues.length === 0 && !this.#wakes && this.#respawner.current === undefined) return;
    this.#jobs = shownJobs([...table.values()].flatMap(({ name, actor }) => (actor === undefined ? name : [])));
    if (this.#options.copies?.work === false) this.#jobs = [];
    if (this.#respawner.current === undefined) this.#respawner.start();
    else this.tell({ do: 'serve', queues: this.#queues, jobs: this.#jobs, messages: this.#messages });
  }

  #searchAfter(ms: number, former: FormerQueues): void {
    this.#around.clock.after(ms, () => {
      if (this.#isLeaving) return;
      former.search(new Set(Array.from(this.#table.values(), ({ actor }) => actor?.kind)), this.#queues).then(
        () => this.#searched(former),
        () => this.#searchAfter(soundMs, former),
      );
    });
  }

  #searched(former: FormerQueues): void {
    // A runner knows whether other nodes have them.
    if (this.#respawner.current === undefined) former.tell([]);
    this.#review?.cancel();
    if (!former.mayChange) return;
    const next = (): void => this.#searched(former);
    this.#review = this.#around.clock.after(reviewMs, () => void (this.#isLeaving || former.review().then(next, next)));
  }

  #spawn(): RunnerProcess {
    const child = this.#options.startRunner();
    const { id: node, advertise = [], dataDir, peers = [], tls } = this.#options;
    const address = this.#around.address();
    const certified = tls && orUndefined(() => certifiedAddresses(withPipeTexts(tls).cert, address, advertise));
    const own = { node, address, advertise, certified, dataDir: resolve(dataDir), tls: this.#tls };
    const { constants, keyring } = this.#around;
    const wakes = this.#options.rules?.wakesActors !== false;
    send(child, { do: 'begin', setup: { ...own, secret: keyring.encoded[0] ?? '', hasGate: true, wakes, constants } });
    send(child, { do: 'secrets', secrets: keyring.encoded });
    send(child, { do: 'serve', queues: this.#queues, jobs: this.#jobs, messages: this.#messages });
    Promise.resolve(peers).then(
      (known) => send(child, { do: 'peers', peers: known === 'none' ? [] : known }),
      (error: unknown) => this.#around.log.write('error', 'the peers are not known', { why: String(error) }),
    );
    return this.#follow(child);
  }

  #follow(child: RunnerChild): RunnerProcess {
    const { clock } = this.#around;
    const since = clock.now();
    let output = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => (output = (output + text).slice(-maxErrorOutput)));
    const exited = new Promise<string>((ended) => {
      child.on('error', (error: Error) => child.pid === undefined && ended(error.message));
      child.once('close', (code: number | null, signal: string | null) =>
        ended(`it ended with ${signal ?? `code ${code}`}. ${output}`.trim()),
      );
    }).finally(() => {
      if (clock.now() - since > soundMs) this.#respawner.resetBackoff();
    });
    const finished = new Promise<void>((done) => {
      child.on('message', (message: FromRunner) => {
        this.#respawner.heard();
        if (message.is === 'finished') done();
        else if (message.is === 'seen') this.#inspections.get(message.serial)?.(message);
        else if (message.is === 'permitted') this.#around.gate.permit(message);
        // Under `node --watch`, Node sends messages of its own.
        else if (message.is === 'alive') this.#heard(message);
      });
    });
    return { child, ended: exited, finished: Promise.race([finished, exited]) };
  }

  #isHung(silentMs: number): boolean {
    const { clock, constants } = this.#around;
    if (silentMs > quietMs) this.#down ??= { why: 'Its runner is silent.', since: clock.now() - silentMs };
    return silentMs > Math.max(constants.vouch, quietMs);
  }

  #died(why: string): void {
    const { clock, log } = this.#around;
    this.#down ??= { why, since: clock.now() };
    log.write('warn', 'the runner of the queues has ended, and starts again', { why });
  }

  #heard({ troubles, known, renamed, refusal }: Extract<FromRunner, { is: 'alive' }>): void {
    if (known !== undefined) this.#former?.tell(known);
    if (!this.#isLeaving) this.#former?.note(new Map(renamed));
    const { log } = this.#around;
    if (refusal && refusal !== this.#refusal)
      log.write('error', 'a peer and this node do not accept each other', { why: refusal });
    this.#refusal = refusal;
    this.#down = undefined;
    this.#troubles = troubles;
    for (const [queue, told] of this.#told) {
      if (troubles.some((trouble) => trouble.queue === queue)) continue;
      this.#told.delete(queue);
      if (!this.#isLeaving) log.write('info', eventsFor(told).over, { queue });
    }
    for (const trouble of troubles) {
      const { queue, ms, why } = trouble;
      const [events, told] = [eventsFor(trouble), this.#told.get(queue)];
      if (ms < quietMs || (told !== undefined && eventsFor(told) === events)) continue;
      this.#told.set(queue, trouble);
      log.write(events.level, events.begun, { queue, why });
    }
  }

  #currentTroubles(): readonly QueueTrouble[] {
    const down = this.#down;
    if (down === undefined) return this.#troubles;
    return this.#queues.map((queue) => ({ queue, why: down.why, ms: this.#around.clock.now() - down.since }));
  }
}

function eventsFor({
  isDouble,
  isInbox,
}: QueueTrouble): typeof duplicateEvents | typeof awayEvents | typeof inboxEvents {
  if (isInbox === true) return inboxEvents;
  return isDouble === true ? duplicateEvents : awayEvents;
}

function queuesIn(table: Table): string[] {
  return [...table.values()].flatMap(({ name, actor }) =>
    name === `${actor?.kind}.${workHandler}` && actor ? actor.kind : [],
  );
}

function send(child: RunnerChild, message: ToRunner): void {
  if (child.connected) child.send(message, () => undefined);
}

function readCertificate(given: string): X509Certificate {
  const crypto = process.getBuiltinModule('node:crypto');
  return new crypto.X509Certificate(given.includes('-----BEGIN ') ? given : readGiven(given));
}

/** The addresses to which the node answers, as far as its certificate has their names. */
function certifiedAddresses(cert: string, address: string, advertise: readonly string[]): string[] {
  const certificate = readCertificate(cert);
  const isCertified = (name: string): boolean => {
    const { host } = hostAndPort(name);
    return (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
  };
  const bound = authorityOf(address);
  if (isCertified(bound)) return [address];
  const local = isLoopback(bound) ? [`localhost:${hostAndPort(bound).port}`] : [];
  return [...local, ...advertise].filter(isCertified).map((name) => `wss://${name}`);
}

/**
 * Checks the runner's certificate, whose name becomes its id. The node's certificate works if it has both roles.
 * @throws ClusterError `bad_options`
 */
async function certificateOf({ tls, runnerTls }: RunnerOptions, queue: string): Promise<RunnerSetup['tls']> {
  if (tls === undefined) return undefined;
  const own = withPipeTexts({ ...tls, ...runnerTls });
  try {
    const { subject } = readCertificate(own.cert);
    const id = /^CN=(.+)$/m.exec(subject)?.[1] ?? '';
    await checkTls(own, { id, role: 'coordinator' });
    return { ...own, id };
  } catch (cause) {
    const text =
      runnerTls === undefined
        ? `The jobs module has the queue "${queue}", which the node reaches as a coordinator. Give it a certificate with OU=coordinator and its key: --runner-cert and --runner-key (muster certs DIR --coordinator ID creates them).`
        : `The certificate for queues cannot be used: ${(cause as Error).message}`;
    throw new ClusterError('bad_options', text, { detail: 'runnerTls', cause });
  }
}
