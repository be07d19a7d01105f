// The coordinator's side of its guardian. `GuardianSupervisor` starts the guardian and sends it heartbeats. It
// registers nodes, sessions and blocks of job counters with it, and waits for the acknowledgements. If the guardian
// dies or falls silent, it starts another and replays that state. pipe.ts defines the messages.
import { withPipeTexts } from '@muster/base/os';
import type { BackoffPolicy, Clock, Timer } from '@muster/base';
import { backoffDelay, ClusterError } from '@muster/base';
import type { Constants, Identity, Keyring, OpenWaiting, TlsOptions } from '@muster/rexi';
import { failpoint } from '#failpoint';
import { judging } from '../limits/silence.ts';
import type { FromGuardian, ToGuardian } from './pipe.ts';

/** The coordinator's handle of a guardian process. */
export interface GuardianProcess {
  send(message: ToGuardian): void;
  /** Sends SIGKILL. Resolves after the process has exited and its pipe was read to the end. Can be called twice. */
  kill(): Promise<void>;
}

export interface GuardianEvents {
  said(message: FromGuardian): void;
  /** The process has exited and all its output was read, or it could not be started. Called once, as the last event. */
  exited(why?: ClusterError): void;
}

/**
 * Starts a guardian. In production it is a process. In simulations the same code runs in the test's process. `openWaiting` opens connections to
 * nodes that only this process can reach.
 */
export type SpawnGuardian = (events: GuardianEvents, openWaiting?: OpenWaiting) => GuardianProcess;

export interface GuardianSupervisorOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly identity: Identity;
  readonly secret: Uint8Array;
  /** Replaces `secret`. @internal */
  readonly keyring?: Keyring;
  /** Paths must be absolute. */
  readonly tls?: TlsOptions | undefined;
  readonly spawn: SpawnGuardian;
  /** The guardian has fenced this coordinator, or none can be kept running. The incarnation is over. */
  readonly fenced: (why: string, error: ClusterError) => void;
}

/** If this many guardians in a row fail before their first message, none can run here, and requests fail. */
const maxFailedStarts = 3;
/** The same limit for guardians that were killed, which may just have been hit early. */
const maxKilledEarly = 10;
/** Deaths within a minute after which the next guardian starts later each time. Running jobs continue without one, on their lease. */
const quickRestarts = 2;
const failureWindow = 60_000;
const restartBackoff: BackoffPolicy = { first: 1_000, max: 8_000 };

/** The functions that settle a promise. */
interface Deferred<T> {
  resolve(value: T): void;
  reject(error: unknown): void;
}

/** A node as the guardian knows it. */
interface GuardedNode {
  /** Its id. Undefined: the coordinator has not reached it. */
  readonly node: string | undefined;
  addresses: readonly string[];
  linked: boolean;
  /**
   * The guardian may forget the node this long after its last renewal, in ms, because no job of this incarnation can
   * run there any more.
   */
  forgetAfter?: number;
}

/**
 * Keeps a guardian running for one incarnation. Jobs are cast only while a guardian knows the nodes, the block of
 * counters and the sessions.
 */
export class GuardianSupervisor {
  readonly #options: GuardianSupervisorOptions;
  /** By the name that coordinator and guardian use for the node. */
  readonly #nodes: Map<string, GuardedNode> = new Map();
  #names = 0;
  readonly #sessions: Map<string, { readonly session: number; readonly bound: number }> = new Map();
  /** Sessions for which an earlier guardian may have echoed timestamps. */
  readonly #uncertain: Set<string> = new Set();
  readonly #linking: Map<string, Deferred<void>[]> = new Map();
  readonly #ending: Map<string, Deferred<number>[]> = new Map();
  readonly #reserving: Deferred<void>[] = [];
  readonly #failures: number[] = [];
  /** The number of guardians in a row that have exited before their first message. */
  #failedStarts = 0;
  /** Starts the next guardian. */
  #restart: Timer | undefined;
  #process: GuardianProcess | undefined;
  #number = 0;
  #next = 1;
  /** The last counter of the requested block, and of the registered one. */
  #requested: number;
  #registered = 0;
  #silenceTimer: Timer | undefined;
  readonly #exitListeners: (() => void)[] = [];
  #unwatch: (() => void) | undefined;
  #beat: Timer | undefined;
  #state: 'alive' | 'released' | 'over' = 'alive';

  constructor(options: GuardianSupervisorOptions) {
    this.#options = options;
    this.#requested = options.constants.block;
    this.#start();
    this.#scheduleBeat();
  }

  /** Whether this many counters are available now. */
  has(count: number): boolean {
    return this.#next + count - 1 <= this.#registered;
  }

  /** Returns the next counter. Call `has` or `reserve` first. */
  take(): number {
    const counter = this.#next;
    this.#next += 1;
    if (this.#requested - this.#next < this.#options.constants.block / 2) this.#extend(this.#options.constants.block);
    return counter;
  }

  /**
   * Waits until this many counters are registered.
   * @throws ClusterError `unavailable` if no guardian can be kept running, `fenced` if this incarnation is over.
   */
  async reserve(count: number): Promise<void> {
    while (!this.has(count)) {
      this.#assertAlive();
      if (this.#requested < this.#next + count) this.#extend(count);
      await new Promise<void>((resolve, reject) => this.#reserving.push({ resolve, reject }));
    }
  }

  /**
   * A unique name for a node between coordinator and guardian. This is its address, unless the guardian still keeps a
   * forgotten node under that name.
   */
  nameFor(address: string): string {
    if (!this.#nodes.has(address)) return address;
    this.#names += 1;
    return `${address}#${this.#names}`;
  }

  /** Lets the guardian connect while the coordinator does, because over a long distance each round trip takes a while. */
  prepare(address: string, addresses: readonly string[]): void {
    if (this.#state !== 'alive' || this.#nodes.has(address)) return;
    const guarded = { node: undefined, addresses: [...addresses], linked: false };
    this.#nodes.set(address, guarded);
    this.#process?.send(nodeLine(address, guarded));
  }

  /** Resolves when the guardian is linked to the node. */
  async guard(address: string, node: string, addresses: readonly string[] = [address]): Promise<void> {
    this.#assertAlive();
    const known = this.#nodes.get(address);
    if (known?.linked === true) return;
    const guarded = { node, addresses: [...addresses], linked: false };
    this.#nodes.set(address, guarded);
    this.#process?.send(nodeLine(address, guarded));
    await new Promise<void>((resolve, reject) => this.#add(this.#linking, address, { resolve, reject }));
  }

  /** The node has new addresses. */
  readdress(address: string, addresses: readonly string[]): void {
    const known = this.#nodes.get(address);
    if (known === undefined) return;
    known.addresses = [...addresses];
    this.#process?.send(nodeLine(address, known));
  }

  /**
   * The coordinator no longer uses the node, and has given up its session there. The guardian keeps it for `bound` ms,
   * until no job of this incarnation can run there.
   */
  forget(address: string, bound: number): void {
    const known = this.#nodes.get(address);
    if (known === undefined || this.#state === 'over') return;
    known.forgetAfter = bound;
    this.#process?.send({ do: 'forget', address, bound });
  }

  /** Tells the guardian to renew this session. Without renewals, its jobs are dead after `bound` ms. */
  vouch(address: string, session: number, bound: number): void {
    this.#sessions.set(address, { session, bound });
    this.#process?.send({ do: 'session', address, session, bound });
  }

  /**
   * Ends the renewals of a session. Resolves with the newest timestamp that a guardian may have echoed for it. 0: none.
   * Infinity: unknown.
   */
  async giveUp(address: string, session: number): Promise<number> {
    if (this.#sessions.get(address)?.session !== session) return 0;
    if (this.#state === 'over') return Number.POSITIVE_INFINITY;
    this.#sessions.delete(address);
    const isCertain = !this.#uncertain.delete(keyOf(address, session));
    this.#process?.send({ do: 'end', address, session });
    const stamp = await new Promise<number>((resolve, reject) =>
      this.#add(this.#ending, keyOf(address, session), { resolve, reject }),
    );
    // An earlier guardian may have echoed a newer timestamp.
    return isCertain ? stamp : Number.POSITIVE_INFINITY;
  }

  /** Lets the guardian fence the remaining jobs and exit. It can outlive this process. */
  release(): void {
    if (this.#state !== 'alive') return;
    failpoint('before-release');
    this.#state = 'released';
    if (this.#restart !== undefined) this.#start();
    this.#process?.send({ do: 'release' });
    this.#beat?.cancel();
    this.#silenceTimer?.cancel();
    this.#fail(new ClusterError('closed', 'The cluster handle was closed.'));
  }

  /**
   * Resolves when a released guardian without work has exited. If it does not exit within `constants.kill` ms, it was
   * stopped, and is killed.
   */
  async gone(): Promise<void> {
    const guardian = this.#process;
    if (guardian === undefined) return;
    const { clock, constants } = this.#options;
    await new Promise<void>((resolve) => {
      this.#exitListeners.push(resolve);
      this.#silenceTimer = judging.after(clock, constants.kill, () => {
        void guardian.kill();
        resolve();
      });
    });
  }

  #start(): void {
    const { identity, secret, keyring, tls, constants } = this.#options;
    this.#restart?.cancel();
    this.#restart = undefined;
    this.#number += 1;
    this.#registered = 0;
    const guardian = this.#options.spawn({
      said: (message) => this.#received(message),
      exited: (why) => this.#exited(why),
    });
    this.#process = guardian;
    guardian.send({
      do: 'begin',
      number: this.#number,
      id: identity.id,
      incarnation: identity.incarnation,
      seed: Buffer.from(identity.seed).toString('base64'),
      secret: Buffer.from(secret).toString('base64'),
      ...(tls && { tls: withPipeTexts(tls) }),
      constants,
    });
    const tell = (): void => keyring && guardian.send({ do: 'secrets', secrets: keyring.encoded });
    this.#unwatch = keyring?.watch(tell);
    if (keyring?.all.some((one) => one !== secret)) tell();
    for (const [address, node] of this.#nodes) {
      node.linked = false;
      guardian.send(nodeLine(address, node));
      if (node.forgetAfter !== undefined) guardian.send({ do: 'forget', address, bound: node.forgetAfter });
    }
    for (const [address, live] of this.#sessions) guardian.send({ do: 'session', address, ...live });
    this.#requestBlock();
    this.#restartTimeout();
  }

  #scheduleBeat(): void {
    this.#beat = this.#options.clock.after(this.#options.constants.heartbeat, () => {
      this.#process?.send({ do: 'beat' });
      this.#scheduleBeat();
    });
  }

  #extend(count: number): void {
    this.#requested = Math.max(this.#requested, this.#next - 1) + Math.max(count, this.#options.constants.block);
    this.#requestBlock();
  }

  #requestBlock(): void {
    this.#process?.send({ do: 'block', to: this.#requested });
  }

  /**
   * Restarts the timeout for the guardian's next heartbeat. It answers each beat. If it is silent for
   * `constants.connect` ms, and at least for two heartbeat intervals, it is replaced.
   */
  #restartTimeout(): void {
    const { clock, constants } = this.#options;
    const guardian = this.#process;
    const timeoutMs = Math.max(constants.connect, 2 * constants.heartbeat);
    const due = clock.now() + timeoutMs;
    this.#silenceTimer?.cancel();
    this.#silenceTimer = judging.after(clock, timeoutMs, () => {
      // A late timer means that this process was stopped. The answer may wait in the pipe.
      if (judging.isLate(clock.now(), due, constants)) this.#restartTimeout();
      else if (guardian !== undefined && this.#process === guardian && this.#state === 'alive') void guardian.kill();
    });
  }

  #received(message: FromGuardian): void {
    this.#failedStarts = 0;
    if (this.#state === 'alive') this.#restartTimeout();
    switch (message.is) {
      case 'registered':
        this.#registered = Math.max(this.#registered, message.to);
        failpoint('block-registered');
        settle(this.#reserving.splice(0));
        break;
      case 'linked': {
        const node = this.#nodes.get(message.address);
        if (node !== undefined) node.linked = true;
        settle(this.#linking.get(message.address) ?? []);
        this.#linking.delete(message.address);
        break;
      }
      case 'ended': {
        const key = keyOf(message.address, message.session);
        for (const { resolve } of this.#ending.get(key) ?? []) resolve(message.stamp);
        this.#ending.delete(key);
        break;
      }
      case 'forgotten':
        this.#nodes.delete(message.address);
        break;
      case 'fencing':
        // Nodes refuse this incarnation from now on. A request must not be made under it until the guardian has exited.
        this.#over(new ClusterError('fenced', `The guardian fenced this coordinator: ${message.why}.`), message.why);
        break;
    }
  }

  /** The pipe was read to the end, so a fencing message would have arrived by now. */
  #exited(why?: ClusterError): void {
    this.#silenceTimer?.cancel();
    this.#process = undefined;
    this.#unwatch?.();
    for (const left of this.#exitListeners.splice(0)) left();
    // The guardian has stopped its renewals, but its last timestamps are unknown.
    for (const deferred of this.#ending.values()) for (const { resolve } of deferred) resolve(Number.POSITIVE_INFINITY);
    this.#ending.clear();
    for (const [address, { session }] of this.#sessions) this.#uncertain.add(keyOf(address, session));
    if (this.#state !== 'alive') return;
    this.#failedStarts += 1;
    if (this.#failedStarts < (why === undefined ? maxKilledEarly : maxFailedStarts)) return this.#startAgain();
    const text = `${this.#failedStarts} guardians have ended before they said anything. Look at what ends them, then connect again.`;
    this.#over(why ?? new ClusterError('unavailable', text), 'no guardian can be kept alive');
  }

  #startAgain(): void {
    const { clock } = this.#options;
    const now = clock.now();
    this.#failures.push(now);
    while (now - (this.#failures[0] ?? now) > failureWindow) this.#failures.shift();
    const late = this.#failures.length - quickRestarts;
    if (late <= 0) return this.#start();
    this.#restart = clock.after(backoffDelay(restartBackoff, late - 1), () => this.#start());
  }

  #over(error: ClusterError, why: string): void {
    this.#state = 'over';
    this.#beat?.cancel();
    this.#restart?.cancel();
    this.#fail(error);
    this.#options.fenced(why, error);
  }

  #fail(error: ClusterError): void {
    const deferred = [...this.#reserving.splice(0), ...[...this.#linking.values()].flat()];
    this.#linking.clear();
    for (const { reject } of deferred) reject(error);
  }

  #assertAlive(): void {
    if (this.#state !== 'alive')
      throw new ClusterError('closed', 'This incarnation of the coordinator has ended; connect again.');
  }

  #add<T>(map: Map<string, Deferred<T>[]>, key: string, deferred: Deferred<T>): void {
    map.set(key, [...(map.get(key) ?? []), deferred]);
  }
}

function keyOf(address: string, session: number): string {
  return `${address} ${session}`;
}

function nodeLine(address: string, { node, addresses }: GuardedNode): ToGuardian {
  const isOne = addresses.length === 1 && addresses[0] === address;
  return { do: 'node', address, ...(node !== undefined && { node }), ...(!isOne && { addresses }) };
}

function settle(deferred: readonly Deferred<void>[]): void {
  for (const { resolve } of deferred) resolve();
}
