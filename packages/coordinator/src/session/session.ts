// The coordinator's side of a session with one node.
//
// A session begins with `attach` (a channel), `open` (the request) and `accept` (the node's answer), and lasts until
// `end`. Meanwhile `cast` starts jobs, `Casts` holds their handlers, `Kills` sends kills, and each heartbeat is echoed
// to renew the lease. After a loss, `LeaseExpiryWaiter` tells when the jobs must be dead.
import type { Clock, ClusterError, Timer } from '@muster/base';
import { ProtocolError } from '@muster/base';
import type { Capability, Constants, Identity, Link, LinkEnd, Message, Peer } from '@muster/rexi';
import {
  batchReadableBy,
  Channel,
  CloseCode,
  formatRef,
  isBatchPart,
  largeMemory,
  readableBy,
  surelyDeadAfter,
} from '@muster/rexi';
import { failpoint } from '#failpoint';
import type { GuardedNode } from '../guardian/guarded-node.ts';
import type { GuardianSupervisor } from '../guardian/guardian-supervisor.ts';
import { cutWhenSilent } from '../limits/silence.ts';
import type { CastHandler, CastSpec } from './casts.ts';
import { argsFollow, castMessage, Casts } from './casts.ts';
import { Kills } from './kills.ts';
import type { LostSession } from './lease-expiry-waiter.ts';
import { LeaseExpiryWaiter } from './lease-expiry-waiter.ts';

/** Records an event. In `facts`, `ref` and `refs` are printable references, and `node` is a name. */
export type Note = (event: string, facts: Record<string, unknown>) => void;

export interface SessionOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly identity: Identity;
  readonly guardian: GuardianSupervisor;
  readonly note?: Note | undefined;
  /** Keeps the process alive until the returned function is called. */
  readonly hold?: (() => () => void) | undefined;
  /** Gets each reply that nobody will read. */
  readonly discard?: ((reply: Uint8Array) => void) | undefined;
}

/** The events that a session reports to its node. */
export interface SessionEvents {
  /** A message that concerns neither a cast nor the lease. */
  message(message: Message): void;
  /** The node has fallen silent, or speaks again. */
  suspect(silent: boolean): void;
  /** The link of the open session may be cut. */
  quiet(): void;
  /** The link of the open session has broken. Another link can resume the session. */
  broken(end: LinkEnd): void;
  /** The channel has ended, so the session cannot be resumed. */
  ended(end: LinkEnd, peer: Peer): void;
}

/** The node has accepted the session. It stays open while its link is replaced. */
interface Open {
  readonly is: 'open';
  readonly channel: Channel;
  /** After this silence in ms, the node's own lease has ended all jobs of the session. */
  readonly bound: number;
  silence?: Timer;
  /** Present while jobs go on after their replies. It lets the process end again. */
  release?: (() => void) | undefined;
  /** The open request that asks whether the node still has the session. */
  probe?: Promise<unknown> | undefined;
}

type SessionState =
  { readonly is: 'none'; readonly channel?: undefined } | { readonly is: 'opening'; readonly channel: Channel } | Open;

/**
 * The coordinator's session with one node: it casts jobs, passes each answer to its cast, kills jobs, and renews the
 * lease. A node has one session at a time, so this object serves them all in turn. `ClusterNode` supplies the links
 * and decides when a session is given up.
 */
export class Session {
  /** The number of the current or last session. */
  number = 0;
  /** How many casts and other messages were sent, to tell whether anybody uses the session. */
  uses = 0;
  /** Number of dropped messages for casts that had ended or were cancelled. */
  late = 0;
  /** The newest timestamp of the node, and when it was read. */
  newestTimestamp: LostSession['own'] = { stamp: 0, at: 0 };
  readonly casts: Casts = new Casts();
  #state: SessionState = { is: 'none' };
  readonly #options: SessionOptions;
  readonly #node: { readonly name: string };
  readonly #guarded: GuardedNode;
  readonly #events: SessionEvents;
  readonly #kills: Kills;
  readonly #leaseExpiry: LeaseExpiryWaiter;

  constructor(options: SessionOptions, node: { readonly name: string }, guarded: GuardedNode, events: SessionEvents) {
    this.#options = options;
    this.#node = node;
    this.#guarded = guarded;
    this.#events = events;
    this.#kills = new Kills(options.constants.questions, (kill) => this.send(kill));
    this.#leaseExpiry = new LeaseExpiryWaiter(options.clock);
  }

  /**
   * Casts a job for each part, under consecutive counters that the guardian knows. The node must be up. Returns the
   * counters in the order of the parts.
   * @throws ClusterError `not_serializable` for a cast that exceeds the message size.
   */
  cast(given: CastSpec, parts: readonly { readonly shard: Uint8Array; readonly handler: CastHandler }[]): number[] {
    const { clock, constants, guardian } = this.#options;
    const { channel } = this.#state;
    const peer = channel?.peer;
    const isBatch = parts.some(({ shard }) => isBatchPart(shard));
    const args = isBatch ? batchReadableBy(peer, given.args) : readableBy(peer, given.args);
    const spec = args === given.args ? given : { ...given, args };
    this.uses += 1;
    failpoint('before-cast');
    const counted = parts.map(({ shard }) => ({ counter: guardian.take(), shard: readableBy(peer, shard) }));
    const counters = counted.map(({ counter }) => counter);
    const follow = argsFollow(spec, channel?.largest ?? constants.message);
    const message = castMessage(spec, counted, spec.deadline === Infinity ? 0 : clock.now(), follow);
    const atHandOver = (): Message => {
      this.#kills.sending(counters);
      if (spec.deadline === Infinity) return message;
      const later = castMessage(spec, counted, clock.now(), follow);
      return later.timeLeft === message.timeLeft ? message : later;
    };
    if (follow) largeMemory.hold(spec.args);
    if (follow) channel?.send(message, atHandOver, () => this.#sendArgs(counters, spec.args), spec.args.length);
    else channel?.send(message, atHandOver);
    parts.forEach(({ handler }, i) => this.casts.add(counters[i] ?? 0, handler));
    // The node is waiting for work. But large arguments would take the link before the other casts of this tick.
    if (this.casts.size === parts.length && !follow) this.#state.channel?.hurry();
    this.#leaseExpiry.cast(counters);
    this.note('cast', () => ({
      job: spec.job,
      timed: spec.deadline !== Infinity,
      refs: counters.map((counter) => this.#ref(counter)),
    }));
    failpoint('after-cast');
    return counters;
  }

  #sendArgs(counters: readonly number[], args: Uint8Array): void {
    if (counters.some((counter) => this.casts.has(counter)))
      this.send({ type: 'cast-args', counter: counters[0] ?? 0, args });
    largeMemory.release(args);
  }

  #receive(message: Message): void {
    if ('counter' in message && message.type !== 'ask') this.#pass(message);
    else if (message.type === 'heartbeat') this.#renew(message.stamp);
    else if (message.type === 'killed') this.#kills.confirmed(message.confirm);
    else if (message.type === 'late-work') this.#holdForLateWork(message.isPending);
    else this.#events.message(message);
  }

  /**
   * Keeps this process alive while jobs work on after their replies, since its exit would kill them. The node limits
   * that time.
   */
  #holdForLateWork(isPending: boolean): void {
    const state = this.#state;
    if (state.is !== 'open') return;
    state.release?.();
    state.release = isPending ? this.#options.hold?.() : undefined;
  }

  /** Passes a worker's message to its cast. @throws ProtocolError for a message that a worker may not send */
  #pass(message: Extract<Message, { counter: number }>): void {
    const handler = this.casts.get(message.counter);
    if (handler === undefined) {
      if (message.type === 'reply') this.discard(message.value);
      return void (this.late += 1);
    }
    switch (message.type) {
      case 'stream-init':
        return handler.init?.();
      case 'rows':
        handler.rows?.(message);
        return void largeMemory.release(message.batch);
      case 'runs-on':
        return handler.runsOn?.(message.release || undefined);
      case 'ping':
        return handler.ping?.();
      case 'progress':
        return handler.progress?.(message.value);
      case 'log':
        return handler.log?.(message.value);
      case 'reply':
        this.#noteEnd(message.counter, 'value');
        handler.value(message.value);
        break;
      case 'last':
        this.#noteEnd(message.counter, 'last');
        handler.last(message.rows, message.value);
        break;
      case 'exit':
        this.#noteEnd(message.counter, 'exit', message.code);
        handler.exit(message);
        break;
      default:
        throw new ProtocolError(CloseCode.forbidden, `A worker may not send "${message.type}".`);
    }
    // Only now: if the handler cannot decode the end, the session fails, and the cast gets `down` like all others.
    this.casts.ended(message.counter);
  }

  /** Hands over a reply that nobody will read, so that its objects can be freed. */
  discard(reply: Uint8Array): void {
    this.#options.discard?.(reply);
  }

  /** `atHandOver`: see `Channel.send`. */
  send(message: Message, atHandOver?: () => Message): void {
    this.uses += 1;
    this.#state.channel?.send(message, atHandOver);
  }

  /** Ends a ready stream that was not chosen. The node does not answer. */
  cancel(counter: number): void {
    if (!this.casts.forget(counter)) return;
    this.note('cancel', () => ({ ref: this.#ref(counter) }));
    this.send({ type: 'stream-cancel', counter });
  }

  /** Kills jobs. With `confirm`, resolves when their processes are gone or the session is over. */
  async kill(counters: readonly number[], grace: number, confirm: boolean): Promise<void> {
    const live = counters.filter((counter) => this.casts.forget(counter));
    if (live.length === 0 || this.#state.is === 'none') return;
    failpoint('before-kill');
    this.note('kill', () => ({ refs: live.map((counter) => this.#ref(counter)), grace }));
    const killed = this.#kills.kill(live, grace, confirm);
    failpoint('after-kill');
    await killed;
  }

  /** Removes the files that these jobs of the session `number` have left. */
  dropFiles(number: number, counters: readonly number[]): void {
    if (!this.isOpen || this.number !== number) return;
    void this.#kills.kill(counters, this.#options.constants.killGrace, false);
  }

  /** Kills all jobs. Resolves when the node has confirmed it. */
  killAll(grace: number): Promise<void> {
    return this.kill(this.casts.counters, grace, true);
  }

  /**
   * Resolves when a job that was cast here cannot run any more: the node has confirmed that nothing of it is left, or
   * the session was lost and the lease has expired. It kills a running job only if `kills` is set. `grace`: how long a
   * job that was told to end may take for that.
   */
  async whenSurelyDead(counter: number, grace: number, kills = false): Promise<void> {
    if (kills) this.casts.forget(counter);
    else await this.casts.whenOver(counter);
    // The end of a job can arrive before its last process is gone. The answer to this kill arrives after that.
    if (this.isOpen && this.#leaseExpiry.isCurrent(counter)) await this.#kills.kill([counter], grace, true);
    await this.#leaseExpiry.when(counter);
  }

  get channel(): Channel | undefined {
    return this.#state.channel;
  }

  /** Whether the node has accepted the session, whatever its link does. */
  get isOpen(): boolean {
    return this.#state.is === 'open';
  }

  /** After this time without a renewal, the jobs of the open session are dead. 0: there is none. */
  get bound(): number {
    return this.#state.is === 'open' ? this.#state.bound : 0;
  }

  /** Whether there is a link that is not known to be broken. */
  get isLinked(): boolean {
    return this.#state.channel?.linked === true;
  }

  /** Whether the answer to a `probe` is outstanding. */
  get isInDoubt(): boolean {
    return this.#state.is === 'open' && this.#state.probe !== undefined;
  }

  /** Bytes of casts and requests that are waiting because the node has not read earlier ones. */
  get queued(): number {
    const { channel } = this.#state;
    return channel === undefined ? 0 : channel.bodyWaiting + channel.following;
  }

  /** Whether the node reads nothing and its queue is full. */
  get isBlocked(): boolean {
    const { bodyQueue, heartbeat } = this.#options.constants;
    return (this.#state.channel?.unreadFor ?? 0) >= heartbeat && this.queued > bodyQueue;
  }

  /** Whether the node supports a capability. False while there is no channel. */
  supports(name: Capability): boolean {
    return this.#state.channel?.peer.supports(name) === true;
  }

  /** Makes the channel of the next session. */
  attach(link: Link): Channel {
    const { clock, constants } = this.#options;
    const events = this.#events;
    const channel: Channel = new Channel(link, {
      clock,
      constants,
      // An open session has its own timeout for a silent node.
      vouched: () => this.isOpen,
      handler: {
        message: (message) => this.#receive(message),
        suspect: (silent) => events.suspect(silent),
        quiet: () => this.isOpen && events.quiet(),
        broken: (end) => {
          const isResumable = channel === this.channel && this.isOpen;
          if (isResumable) events.broken(end);
          return isResumable;
        },
        ended: (end) => channel === this.channel && events.ended(end, channel.peer),
      },
    });
    this.#state = { is: 'opening', channel };
    return channel;
  }

  /** Asks the node for the next session. */
  open(): void {
    this.number += 1;
    this.channel?.send({ type: 'session-open', session: this.number });
  }

  /** The node has accepted the session on this channel. From now on, this side and the guardian renew its lease. */
  accept(channel: Channel, message: Extract<Message, { type: 'session-accepted' }>): void {
    if (this.#state.is === 'open') this.#state.silence?.cancel();
    this.#holdForLateWork(false);
    const bound = surelyDeadAfter(message);
    const state: Open = (this.#state = { is: 'open', channel, bound });
    this.#guarded.vouch(this.number, bound);
    this.note('session-up', () => ({ bound }));
    this.#renew(message.stamp);
    state.silence = cutWhenSilent(channel, bound, this.#options);
  }

  /** Echoes the newest timestamp at once. The lease starts when the node wrote the timestamp, not when the echo arrives. */
  #renew(stamp: number): void {
    if (this.#state.is !== 'open') return;
    this.newestTimestamp = { stamp, at: this.#options.clock.now() };
    this.#state.channel.send({ type: 'renew', session: this.number, stamp });
  }

  /**
   * After this process was paused, only the answer to a request shows that the node still has the session; messages that arrived meanwhile
   * do not. Calls `settled` after the answer, or when there is none in time: then the link's own silence decides.
   */
  probe(answer: Promise<unknown>, settled: () => void): void {
    const state = this.#state;
    if (state.is !== 'open') return;
    state.probe = answer;
    const end = (): void => {
      if (this.#state !== state || state.probe !== answer) return;
      state.probe = undefined;
      settled();
    };
    answer.then(end, end);
  }

  /** The node has resumed the session over this link. `read`: its position in what was sent over the old one. */
  resumed(link: Link, read: number): void {
    this.channel?.move(link, read);
    this.note('session-resumed');
    if (this.#state.is === 'open') this.#state.probe = undefined;
  }

  /** Drops the channel of a session that the node has not accepted. */
  hangUp(reason: string): void {
    const { channel } = this.#state;
    this.#state = { is: 'none' };
    channel?.abort(reason);
  }

  /** Gives the session up and returns its channel, which the caller closes. The caller also calls `failCasts`. */
  end(error: ClusterError): Channel | undefined {
    const state = this.#state;
    if (state.is === 'open') {
      state.silence?.cancel();
      state.release?.();
      this.note('session-down', () => ({ why: error.message }));
      const guardians = this.#guarded.giveUp(this.number);
      this.#leaseExpiry.lost({ bound: state.bound, own: this.newestTimestamp, guardians });
    }
    this.#state = { is: 'none' };
    this.#kills.over();
    return state.channel;
  }

  /** Every cast gets `down`. Its handler may look for another node at once, so the state of this node must be current by then. */
  failCasts(error: ClusterError): void {
    this.casts.down(error, (counter) => this.#noteEnd(counter, 'down', error.code));
  }

  /** Adds an event to the coordinator's history. `facts` is only called if there is a listener. */
  note(event: string, facts: () => Record<string, unknown> = () => ({})): void {
    const { note, identity } = this.#options;
    note?.(event, { incarnation: identity.incarnation, node: this.#node.name, session: this.number, ...facts() });
  }

  #noteEnd(counter: number, how: 'value' | 'last' | 'exit' | 'down', code?: string): void {
    if (this.#options.note !== undefined) this.note('ended', () => ({ ref: this.#ref(counter), how, code }));
  }

  #ref(counter: number): string {
    return formatRef({ incarnation: this.#options.identity.incarnation, counter });
  }
}
