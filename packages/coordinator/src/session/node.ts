import type { Capability, JobManner, Link, LinkEnd, Message, Peer, ProtocolError, ResumeAnswer, Timer } from '@muster/rexi';
import { Channel, CloseCode, ClusterError, formatRef, lateAttempts, surelyDeadAfter } from '@muster/rexi';
import { failpoint } from '#failpoint';
import { Post } from '../guardian/guarded-node.ts';
import { cutWhenSilent } from '../limits/silence.ts';
import type { CastHandler, CastSpec } from './casts.ts';
import { argsFollow, castMessage, Casts, checkKeys } from './casts.ts';
import type { CircuitState } from './circuit.ts';
import { Circuit } from './circuit.ts';
import { Dialler } from './dialler.ts';
import { Doubt } from './doubt.ts';
import { Kills } from './kills.ts';
import type { NodeOptions } from './node-options.ts';
import { Rejoin } from './rejoin.ts';
import { Reported } from './reported.ts';
import type { LostSession } from './surely-dead.ts';
import { SurelyDead } from './surely-dead.ts';
import { endedProcess, isPermanent, isViolation, lostSession, refusedSession, versionError } from './trouble.ts';

/**
 * The state of a node. Casts go to nodes that are up. A suspect node is silent or has lost its link: it keeps its jobs
 * but gets no new ones.
 *
 *     dialling ──> opening ──> up <──> suspect
 *         ^____________________│__________│      (session lost: every reference in it gets `down`)
 *
 * A node that nobody has used for a while is resting: there is no session until somebody needs one.
 */
export type NodeState = 'dialling' | 'opening' | 'up' | 'suspect' | 'draining' | 'closed' | 'resting';

/** If a session lasted this long, in ms, its end is unrelated to earlier failures. */
const stableMs = 10_000;

/**
 * The coordinator's side of the conversation with one node: it dials, opens sessions, casts jobs, and reports the end
 * of every reference.
 */
export class ClusterNode {
  /** Known after the first handshake. Another node may answer at its addresses later. */
  id: string | undefined;
  /** The node's incarnation, now or at the last connection. */
  incarnation: string | undefined;
  /** The node's jobs. Known when it is up. */
  jobs: ReadonlyMap<string, JobManner> = new Map();
  /** The node's labels. Known when it is up. */
  labels: Readonly<Record<string, string>> = {};
  state: NodeState = 'dialling';
  /** Why the node is not up. */
  trouble: ClusterError | undefined;
  /** Whether the latest list of its source contains it. Always true for a fixed list. */
  isListed = true;
  /** When its process was started, on this coordinator's clock. Undefined: it has not reported that. */
  bornAt: number | undefined;
  readonly #options: NodeOptions<ClusterNode>;
  /** Shared with the dialler, and changed in place. */
  readonly #addresses: string[];
  readonly #post: Post;
  /** Whether it gets no new jobs because no list contains it. */
  isRetired = false;
  /** How often the session was used. */
  uses = 0;
  #hasSaidGoodbye = false;
  readonly #casts: Casts;
  /** The circuit breaker of the node. */
  readonly circuit: Circuit = new Circuit(() => this.#sendCircuit());
  readonly #kills: Kills;
  #channel: Channel | undefined;
  #session = 0;
  #accepted = false;
  readonly #doubt: Doubt = new Doubt();
  #acceptedAt = 0;
  /** When a draining node will kill its remaining jobs. Undefined: it is not draining, or has not announced it. */
  #drainsUntil: number | undefined;
  /** Consecutive sessions that ended early because one side violated the protocol. */
  #violations = 0;
  /** After this silence in ms, the node's own lease has ended all jobs of the session. */
  #bound = 0;
  /** The newest timestamp that this coordinator has read, and when. */
  newestTimestamp: LostSession['own'] = { stamp: 0, at: 0 };
  readonly #reported: Reported = new Reported();
  readonly #dialler: Dialler;
  readonly #rejoin: Rejoin;
  readonly #surelyDead: SurelyDead;
  #silenceTimer: Timer | undefined;

  constructor(options: NodeOptions<ClusterNode>) {
    this.#options = options;
    this.#casts = new Casts(
      options.note && ((counter, how, code) => this.#note('ended', () => ({ ref: this.#ref(counter), how, code }))),
    );
    const addresses = (this.#addresses = [...options.addresses]);
    this.#post = new Post(options.guardian, addresses);
    this.#kills = new Kills(options.constants.questions, (kill) => this.send(kill));
    this.#dialler = new Dialler({
      ...options,
      addresses,
      id: () => this.id,
      isResuming: () => this.#accepted,
      isNeeded: () => !this.#accepted || this.#channel?.works !== true,
      linked: (link) => this.#linked(link),
      failed: (error) => this.#dialFailed(error),
    });
    this.#rejoin = new Rejoin({ ...options, addresses });
    this.#surelyDead = new SurelyDead(options.clock);
    void this.#dialler.dial();
  }

  get address(): string {
    return this.#addresses[0] ?? '';
  }

  get addresses(): readonly string[] {
    return this.#addresses;
  }

  get name(): string {
    return this.id ?? this.address;
  }

  /** Whether there is a session, whatever its link does. */
  get hasSession(): boolean {
    return this.#accepted;
  }

  /** Whether the node has announced its end, so that there is no session. */
  get hasLeft(): boolean {
    return this.#hasSaidGoodbye && !this.#accepted;
  }

  /** Milliseconds until a draining node is gone at the latest and may return. Undefined: unknown. */
  get msUntilGone(): number | undefined {
    return this.#drainsUntil && Math.max(0, Math.ceil(this.#drainsUntil - this.#options.clock.now()));
  }

  /** Whether the node supports a capability. False while there is no session. */
  supports(name: Capability): boolean {
    return this.#channel?.peer.supports(name) === true;
  }

  /** Whether the node is up or may come up without help. */
  get mayBeUp(): boolean {
    return this.state !== 'draining' && this.state !== 'closed' && !isPermanent(this.trouble);
  }

  /** Whether the current session can be reached, so that no job was left in a lost one. */
  get isIntact(): boolean {
    return this.state === 'up' || this.state === 'draining' || this.state === 'resting' || this.#session === 0;
  }

  /** Number of running casts. */
  get load(): number {
    return this.#casts.size;
  }

  /** Bytes of casts and requests that are waiting because the node has not read earlier ones. */
  get queued(): number {
    return this.#channel === undefined ? 0 : this.#channel.bodyWaiting + this.#channel.following;
  }

  /** Whether the node reads nothing and its queue is full. */
  get isBlocked(): boolean {
    const { bodyQueue, heartbeat } = this.#options.constants;
    return this.queued > bodyQueue && (this.#channel?.unreadFor ?? 0) >= heartbeat;
  }

  get takesJobs(): boolean {
    return this.state === 'up' && !this.isBlocked;
  }

  /** How many times slower than others the node answers. 1: unknown. */
  get slowness(): number {
    return this.#options.slowness?.(this) ?? 1;
  }

  get circuitState(): CircuitState {
    return this.circuit.state(this.#options.clock.now());
  }

  /** Number of messages for references that had ended or were cancelled. */
  get late(): number {
    return this.#casts.late;
  }

  /** The number of the current or last session. */
  get session(): number {
    return this.#session;
  }

  /**
   * Casts a job for each part, under consecutive counters that the guardian knows. The node must be up. Returns the
   * counters in the order of the parts.
   * @throws ClusterError `not_serializable` for a cast that exceeds the message size.
   */
  cast(spec: CastSpec, parts: readonly { readonly shard: Uint8Array; readonly handler: CastHandler }[]): number[] {
    const { clock, constants, guardian } = this.#options;
    checkKeys(this.#channel?.peer, spec.args, parts);
    this.uses += 1;
    failpoint('before-cast');
    const counted = parts.map(({ shard }) => ({ counter: guardian.take(), shard }));
    const counters = counted.map(({ counter }) => counter);
    const follow = argsFollow(spec, this, constants.message);
    const message = castMessage(spec, counted, spec.deadline === Infinity ? 0 : clock.now(), follow);
    const atHandOver = (): Message => {
      this.#kills.sending(counters);
      if (spec.deadline === Infinity) return message;
      const later = castMessage(spec, counted, clock.now(), follow);
      return later.timeLeft === message.timeLeft ? message : later;
    };
    if (follow) this.#channel?.send(message, atHandOver, () => this.#sendArgs(counters, spec.args), spec.args.length);
    else this.#channel?.send(message, atHandOver);
    parts.forEach(({ handler }, i) => this.#casts.add(counters[i] ?? 0, handler));
    // The node is waiting for work. But large arguments would take the link before the other casts of this turn.
    if (this.#casts.size === parts.length && !follow) this.#channel?.hurry();
    this.#surelyDead.cast(counters);
    this.#note('cast', () => ({
      job: spec.job,
      timed: spec.deadline !== Infinity,
      refs: counters.map((counter) => this.#ref(counter)),
    }));
    failpoint('after-cast');
    return counters;
  }

  #sendArgs(counters: readonly number[], args: Uint8Array): void {
    if (counters.some((counter) => this.#casts.has(counter)))
      this.send({ type: 'cast-args', counter: counters[0] ?? 0, args });
  }

  /** `atHandOver`: see `Channel.send`. */
  send(message: Message, atHandOver?: () => Message): void {
    this.uses += 1;
    this.#channel?.send(message, atHandOver);
  }

  /** Whether the cast is open and its session can be reached. Checked before every start. */
  holds(counter: number): boolean {
    const isReachable = this.state === 'up' || this.state === 'draining' || this.#doubt.exists;
    return this.#casts.has(counter) && isReachable && this.isLinked;
  }

  /** Whether the cast has neither ended nor been cancelled. */
  isOpen(counter: number): boolean {
    return this.#casts.has(counter);
  }

  /** Resolves when the cast has ended or was cancelled. */
  whenOver(counter: number): Promise<void> {
    return this.#casts.whenOver(counter);
  }

  /** Ends a ready stream that was not chosen. The node does not answer. */
  cancel(counter: number): void {
    if (!this.#casts.forget(counter)) return;
    this.#note('cancel', () => ({ ref: this.#ref(counter) }));
    this.send({ type: 'stream-cancel', counter });
  }

  /** Kills jobs of this session. With `confirm`, resolves when their processes are gone or the session is over. */
  async kill(counters: readonly number[], grace: number, confirm: boolean): Promise<void> {
    const live = counters.filter((counter) => this.#casts.forget(counter));
    if (live.length === 0 || this.#channel === undefined) return;
    failpoint('before-kill');
    this.#note('kill', () => ({ refs: live.map((counter) => this.#ref(counter)), grace }));
    const killed = this.#kills.kill(live, grace, confirm);
    failpoint('after-kill');
    await killed;
  }

  /**
   * Resolves when a job that was cast here cannot run any more: the node has confirmed that nothing of it is left, or
   * the session was lost and the lease has expired. It does not end running jobs.
   */
  async whenSurelyDead(counter: number): Promise<void> {
    await this.#casts.whenOver(counter);
    // The end of a job can arrive before its last process is gone. The answer to this kill arrives after that.
    if (this.#accepted && this.#surelyDead.isCurrent(counter)) await this.#kills.kill([counter], 0, true);
    await this.#surelyDead.when(counter);
  }

  /** Kills all jobs of the session. Resolves when the node has confirmed it. */
  killAll(): Promise<void> {
    return this.kill(this.#casts.counters, 0, true);
  }

  /** The node sent an invalid message: closes the link with the error's code, and all references get `down`. */
  violated(error: ProtocolError): void {
    this.#channel?.close(error.closeCode, error.message);
  }

  /** This process stood still. The node gets no new jobs until it has shown that it still has the session. */
  doubt(): void {
    if (!this.#accepted) return;
    this.#doubt.raise(this.#options.ask(this, 'ping'), () => this.#recover());
    if (this.state === 'up') this.#setState('suspect');
  }

  /** It gets new jobs again if nothing speaks against it. */
  #recover(): void {
    const isFine = this.isLinked && this.#channel?.isSuspect === false && !this.#doubt.exists;
    if (this.state === 'suspect' && isFine) this.#setState('up');
  }

  /** Gives it no new jobs, as if it drained, because no list contains it. */
  retire(): void {
    this.isRetired = true;
    this.#note('node-retired', () => ({}));
    if (this.state === 'up') this.#setState('draining');
  }

  /** Gives it new jobs again, unless it drains itself. */
  restore(): void {
    if (this.isRetired) this.#note('node-restored', () => ({}));
    this.isRetired = false;
    if (this.state !== 'draining' || this.#hasSaidGoodbye) return;
    this.#setState(this.isLinked && this.#channel?.isSuspect === false ? 'up' : 'suspect');
  }

  /** Ends the session, in which nothing is left, until `wake` is called. */
  rest(): void {
    const channel = this.#channel;
    const error = new ClusterError('closed', 'Nobody has used the session for a while.', { node: this.name });
    this.#note('node-rests', () => ({}));
    this.#dialler.supersede();
    this.#down(error, 'resting');
    channel?.close(CloseCode.normal, error.text);
    // The guardian forgets the node under its old name, even if it is used again by then.
    this.#post.replace(this.address, this.#bound);
  }

  /** Dials the node if it is resting. */
  wake(): void {
    if (this.state !== 'resting') return;
    this.#setState('dialling');
    void this.#dialler.dial();
  }

  /** Its list contains other addresses for the same node. */
  readdress(addresses: readonly string[]): void {
    this.#addresses.splice(0, Infinity, ...addresses);
    this.#post.readdress(addresses);
  }

  /** It was found at other addresses, over this link. */
  async moveTo(addresses: readonly string[], link: Link): Promise<void> {
    this.#dialler.supersede();
    const isSameProcess = link.peer.incarnation === this.incarnation;
    if (isSameProcess) this.readdress(addresses);
    else {
      if (this.#accepted) this.#giveUp(endedProcess(this.name));
      this.#addresses.splice(0, Infinity, ...addresses);
      this.#post.replace(this.address, this.#bound);
    }
    if (!this.#accepted) this.#hangUp('it was found at another address');
    await this.#dialler.take(link);
  }

  /** Its node has returned at an address that belongs to another node here. */
  vacate(): void {
    if (this.#accepted) this.#giveUp(endedProcess(this.name));
    this.#forgetId();
  }

  /** No list contains it, and it has no jobs or objects of this coordinator. */
  leave(): void {
    this.#note('node-forgotten', () => ({}));
    this.close('no list of nodes has it any more');
    this.#post.forget(this.#bound);
  }

  /** Ends the conversation permanently. The guardian ends running jobs. */
  close(reason: string): void {
    this.#dialler.stop();
    const channel = this.#channel;
    channel?.close(CloseCode.normal, reason);
    this.#down(new ClusterError('closed', reason, { node: this.name }), 'closed');
  }

  /** This incarnation is over: every reference gets `error`, and there are no more dials. */
  abandon(error: ClusterError): void {
    this.#dialler.stop();
    const channel = this.#channel;
    this.#down(error, 'closed');
    channel?.abort(error.message);
  }

  /** Whether its session has a link that is not known to be broken. */
  get isLinked(): boolean {
    return this.#channel?.linked === true;
  }

  async #linked(link: Link): Promise<void> {
    if (this.#options.admit?.(this, link) === false) return;
    link.unref?.();
    if (this.#accepted && this.#channel !== undefined) {
      if (link.peer.incarnation === this.incarnation) return this.#resume(this.#channel, link);
      this.#giveUp(endedProcess(this.name));
      this.#dialler.cancelRetry(); // This link replaces the next dial.
    }
    this.id = link.peer.id;
    this.incarnation = link.peer.incarnation;
    const channel = this.#newChannel(link);
    this.#dialler.advance();
    // The guardian must be linked before the first cast. Otherwise a crash in between would leave jobs running.
    await this.#post.guard(link.peer.id, this.#addresses);
    this.#dialler.advance();
    if (!this.#dialler.stopped && this.#channel === channel) this.#open(channel);
  }

  #newChannel(link: Link): Channel {
    const { clock, constants } = this.#options;
    const channel: Channel = new Channel(link, {
      clock,
      constants,
      // An open session has its own timeout for a silent node.
      vouched: () => this.#accepted,
      handler: {
        message: (message) => this.#message(message),
        suspect: (silent) => this.#setSuspect(silent),
        // If the link is cut, its session needs another one before the lease ends. TCP may wait longer than that.
        quiet: () => this.#accepted && this.#dialler.ensure(),
        broken: (end) => channel === this.#channel && this.#broken(end),
        ended: (end) => {
          if (this.#channel !== channel) return;
          this.#channel = undefined;
          if (isViolation(end)) this.#endedByViolation(channel.peer, end);
          else this.#lost(lostSession(this.name, end));
        },
      },
    });
    return (this.#channel = channel);
  }

  #open(channel: Channel): void {
    this.#setState('opening');
    this.#session += 1;
    this.#accepted = false;
    channel.send({ type: 'session-open', session: this.#session });
  }

  #message(message: Message): void {
    switch (message.type) {
      case 'reply':
      case 'rows':
        return this.#casts.pass(message);
      case 'heartbeat':
        return this.#heartbeat(message.stamp);
      case 'session-accepted':
        return this.#accept(message);
      case 'session-refused':
        return this.#refused(message);
      case 'killed':
        return this.#kills.confirmed(message.confirm);
      case 'go-away':
        this.#hasSaidGoodbye = true;
        this.#drainsFor(message.left);
        return this.#setState('draining');
      case 'drain-time':
        return this.#drainsFor(message.left);
      case 'jobs-changed':
        return this.#runs(message.jobs);
      default:
        if ('counter' in message && message.type !== 'ask') return this.#casts.pass(message);
        return this.#options.other(this, message);
    }
  }

  #runs(jobs: readonly JobManner[]): void {
    const before = this.jobs;
    this.jobs = new Map(jobs.map((job) => [job.name, job]));
    this.#options.jobsChanged?.(this, before);
  }

  #drainsFor(left: number | undefined): void {
    this.#drainsUntil = left === undefined ? undefined : this.#options.clock.now() + left;
  }

  /**
   * Echoes the newest timestamp at once. The lease starts when the node wrote the timestamp, not when the echo arrives.
   */
  #heartbeat(stamp: number): void {
    if (!this.#accepted) return;
    this.newestTimestamp = { stamp, at: this.#options.clock.now() };
    this.#channel?.send({ type: 'renew', session: this.#session, stamp });
  }

  #accept(message: Extract<Message, { type: 'session-accepted' }>): void {
    if (message.session !== this.#session) return;
    this.#accepted = true;
    this.#acceptedAt = this.#options.clock.now();
    this.bornAt = message.age === undefined ? undefined : this.#acceptedAt - message.age;
    this.#dialler.succeeded();
    this.trouble = undefined;
    this.#runs(message.jobs);
    this.#hasSaidGoodbye = false;
    this.labels = Object.fromEntries(message.labels.map(({ name, value }) => [name, value]));
    this.#bound = surelyDeadAfter(message);
    this.#post.vouch(this.#session, this.#bound);
    this.#note('session-up', () => ({ bound: this.#bound }));
    this.#heartbeat(message.stamp);
    if (this.circuit.isOpen) this.#sendCircuit(); // A new session does not know the state of the circuit.
    this.#setState('up');
    this.#silenceTimer?.cancel();
    if (this.#channel !== undefined) this.#silenceTimer = cutWhenSilent(this.#channel, this.#bound, this.#options);
  }

  /** Informs the node's operators. The id 0 requests no answer. */
  #sendCircuit(): void {
    if (this.#accepted) this.send({ type: 'request', id: 0, name: 'circuit', value: this.circuit.report });
  }

  /** The caller must see why the session was refused, not that its link was closed afterwards. */
  #refused(refusal: Extract<Message, { type: 'session-refused' }>): void {
    const channel = this.#channel;
    this.#channel = undefined;
    this.#lost(refusedSession(this.name, refusal));
    channel?.abort('the session was refused');
  }

  /** One side violated the protocol. If the versions differ, this will happen again, so the next dial waits longer. */
  #endedByViolation(peer: Peer, end: LinkEnd): void {
    const now = this.#options.clock.now();
    this.#violations = now - this.#acceptedAt > stableMs ? 1 : this.#violations + 1;
    const mismatch = versionError(peer, end);
    this.#dialler.setAttempts(mismatch === undefined ? this.#violations : lateAttempts);
    this.#lost(lostSession(this.name, end), mismatch);
  }

  #setSuspect(silent: boolean): void {
    if (silent && this.state === 'up') this.#setState('suspect');
    else if (!silent && this.state === 'suspect' && !this.#doubt.exists) this.#setState('up');
    if (this.#accepted && !silent) this.#dialler.cancelRetry();
  }

  /** A session survives its link. The node is suspect until another link resumes the session or it is given up. */
  #broken(end: LinkEnd): boolean {
    if (!this.#accepted) return false;
    this.#note('link-broke', () => ({ by: end.by }));
    this.#setTrouble(lostSession(this.name, end));
    if (this.state === 'up') this.#setState('suspect');
    this.#dialler.retry();
    return true;
  }

  #resume(channel: Channel, link: Link): void {
    if (channel.works) return link.abort('the previous link works again');
    if (this.state === 'up') this.#setState('suspect');
    this.#rejoin.ask(channel, link, this.#session, (answer) => this.#resumeAnswered(channel, link, answer));
  }

  #resumeAnswered(channel: Channel, link: Link, answer: ResumeAnswer): void {
    if (answer.is === 'unanswered') return this.#dialler.retry();
    this.#rejoin.stop();
    this.#dialler.cancelRetry();
    if (answer.is === 'refused') return this.#giveUp(refusedSession(this.name, answer.refusal));
    this.trouble = undefined;
    channel.move(link, answer.read);
    this.#note('session-resumed', () => ({}));
    this.#doubt.drop();
    if (this.state === 'suspect') this.#setState('up');
  }

  #dialFailed(error: ClusterError): void {
    if (!this.#accepted) {
      if (error.detail === 'expect') this.#forgetId();
      this.#setTrouble(error);
      if (error.code === 'version_mismatch') this.#dialler.setAttempts(lateAttempts);
      return this.#redial();
    }
    if (this.#channel?.works === true) return;
    if (this.state !== 'up') this.#setTrouble(error);
    const left = this.#rejoin.failed(error);
    if (left === 0 && !this.isLinked) this.#giveUp(endedProcess(this.name, error));
    else this.#dialler.retry(left === 0 ? Infinity : left); // The link still exists but is silent. Its own timeout decides.
  }

  /** Another node has its address. The previous node is found again when a list contains it. */
  #forgetId(): void {
    this.#post.replace(this.address, this.#bound);
    this.#options.renamed?.(this);
    this.id = this.incarnation = undefined;
    this.#runs([]);
    this.labels = {};
  }

  /** The session will not be resumed. */
  #giveUp(error: ClusterError): void {
    this.#hangUp(error.text);
    this.#lost(error);
  }

  /** `trouble`: why the node is not up, if it is more than the end of the session. */
  #lost(error: ClusterError, trouble: ClusterError = error): void {
    this.#down(error, 'dialling', trouble);
    if (!this.#dialler.stopped) this.#redial();
  }

  /** Ends the session. Every reference gets `down` once, in the order of submission. */
  #down(error: ClusterError, next: 'dialling' | 'closed' | 'resting', trouble: ClusterError = error): void {
    this.#silenceTimer?.cancel();
    if (this.#accepted) {
      this.#note('session-down', () => ({ why: error.message }));
      if (next === 'dialling') this.#options.lost?.();
      const guardians = this.#post.giveUp(this.#session);
      this.#surelyDead.lost({ bound: this.#bound, own: this.newestTimestamp, guardians });
    }
    this.#accepted = false;
    this.#doubt.drop();
    this.#channel = undefined;
    this.#rejoin.stop();
    this.#kills.over();
    if (next === 'closed') this.trouble = error;
    else if (next === 'dialling') this.#setTrouble(trouble);
    this.#setState(next);
    this.#casts.down(error);
  }

  #setTrouble(error: ClusterError): void {
    const isNew = this.#reported.isNew(error, this.trouble);
    this.trouble = error;
    if (isNew) this.#options.troubled?.(this);
  }

  #redial(): void {
    this.#setState('dialling');
    this.#hangUp('dialling again');
    this.#dialler.retry();
  }

  #hangUp(reason: string): void {
    const channel = this.#channel;
    this.#channel = undefined;
    channel?.abort(reason);
  }

  #ref(counter: number): string {
    return formatRef({ incarnation: this.#options.identity.incarnation, counter });
  }

  /** `facts` is only called if there is a listener. */
  #note(event: string, facts: () => Record<string, unknown>): void {
    const { note, identity } = this.#options;
    note?.(event, { incarnation: identity.incarnation, node: this.name, session: this.#session, ...facts() });
  }

  #setState(next: NodeState): void {
    // A node that no list contains is treated like a draining one.
    const state = next === 'up' && this.isRetired ? 'draining' : next;
    if (this.state === state || this.state === 'closed') return;
    this.state = state;
    this.#options.changed(this);
  }
}
