// One node as its coordinator sees it. `ClusterNode` is the state machine that ties four parts together: `Dialler`
// makes links, `Session` runs jobs over them, `SessionResumer` moves the session to a new link after a break, and
// `GuardedNode` registers the node with the guardian. If a session is lost, its jobs fail and the node is dialled
// again.
import type { Entropy } from '@muster/base';
import { ClusterError } from '@muster/base';
import type { Channel, JobTraits, Link, LinkEnd, Message, Peer } from '@muster/rexi';
import { CloseCode } from '@muster/rexi';
import { GuardedNode } from '../guardian/guarded-node.ts';
import type { Dials } from '../limits/dials.ts';
import type { CircuitState } from './circuit.ts';
import { Circuit } from './circuit.ts';
import { Dialler } from './dialler.ts';
import { SessionResumer } from './session-resumer.ts';
import type { SessionOptions } from './session.ts';
import { Session } from './session.ts';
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

/** The dependencies of a node, and the listeners of its events. */
export interface NodeOptions extends SessionOptions {
  /** The node's addresses, at least one, dialled in turn. Until its id is known, the first one is its name. */
  readonly addresses: readonly string[];
  readonly entropy: Entropy;
  readonly dials: Dials;
  readonly secret: Uint8Array;
  readonly changed: (node: ClusterNode) => void;
  /** How many times slower than others the node is. Default: 1. */
  readonly slowness?: (node: ClusterNode) => number;
  /** The node is not up, for a new reason. */
  readonly troubled?: (node: ClusterNode) => void;
  /**
   * The node at the other end of the link has proved its identity. True: the link is used. False: another member has taken it.
   * @throws ClusterError if it may not be that node
   */
  readonly admit?: (node: ClusterNode, link: Link) => boolean;
  /** The node has announced other jobs than `before`. */
  readonly jobsChanged?: (node: ClusterNode, before: ReadonlyMap<string, JobTraits>) => void;
  /** Receives messages that belong to no cast: answers to requests, and objects. */
  readonly other: (node: ClusterNode, message: Message) => void;
  /** The node has come closer to being up than before. */
  readonly progressed?: () => void;
  /** Asks the node whether it is there. Rejects if the session ends. */
  readonly ask: (node: ClusterNode, question: 'ping') => Promise<unknown>;
  /** Another node has this address. The previous node keeps its id, but its address is unknown. */
  readonly renamed?: (node: ClusterNode) => void;
  /** A session was lost, and its jobs end with `down`. */
  readonly lost?: () => void;
}

/** One node as its coordinator sees it: its identity, whether it takes jobs, and how it is reached again. Its jobs run in its `session`. */
export class ClusterNode {
  /** Known after the first handshake. Another node may answer at its addresses later. */
  id: string | undefined;
  /** The node's incarnation, now or at the last connection. */
  incarnation: string | undefined;
  /** The node's jobs. Known when it is up. */
  jobs: ReadonlyMap<string, JobTraits> = new Map();
  /** The release of these jobs. Undefined: unknown. */
  release: string | undefined;
  /** By job name: how many can run at once on the node, if that is fewer than a map would send. */
  places: ReadonlyMap<string, number> = new Map();
  /** The node's labels. Known when it is up. */
  labels: Readonly<Record<string, string>> = {};
  /** Its `--defaults`. Known when it is up. */
  defaults: string | undefined;
  /** When its process was started, on this coordinator's clock. Undefined: it has not reported that. */
  bornAt: number | undefined;
  /** When its latest session began. */
  upAt: number | undefined;
  state: NodeState = 'dialling';
  /** Why the node is not up. */
  trouble: ClusterError | undefined;
  /** Whether the latest list of its source contains it. Always true for a fixed list. */
  isListed = true;
  /** Whether it gets no new jobs because no list contains it. */
  isRetired = false;
  /** Shared with the dialler, and changed in place. */
  readonly addresses: string[];
  readonly session: Session;
  readonly circuit: Circuit = new Circuit(() => this.#sendCircuit());
  readonly #options: NodeOptions;
  readonly #guarded: GuardedNode;
  readonly #dialler: Dialler;
  readonly #resumer: SessionResumer;
  #hasSaidGoodbye = false;
  /** When a draining node will kill its remaining jobs. Undefined: it is not draining, or has not announced it. */
  #drainsUntil: number | undefined;
  /** The message of the trouble that was reported last. */
  #reported = '';

  constructor(options: NodeOptions) {
    this.#options = options;
    const addresses = (this.addresses = [...options.addresses]);
    this.#guarded = new GuardedNode(options.guardian, addresses);
    const session = (this.session = new Session(options, this, this.#guarded, {
      message: (message) => this.#message(message),
      suspect: (silent) => this.#setSuspect(silent),
      // If the link is cut, its session needs another one before the lease ends. TCP may wait longer than that.
      quiet: () => this.#dialler.ensure(),
      broken: (end) => this.#broken(end),
      ended: (end, peer) => this.#ended(end, peer),
    }));
    this.#dialler = new Dialler({
      ...options,
      addresses,
      id: () => this.id,
      isResuming: () => session.isOpen,
      isNeeded: () => !session.isOpen || session.channel?.works !== true,
      linked: (link) => this.#linked(link),
      failed: (error) => this.#dialFailed(error),
    });
    this.#resumer = new SessionResumer({ ...options, addresses });
    void this.#dialler.dial();
  }

  get address(): string {
    return this.addresses[0] ?? '';
  }

  get name(): string {
    return this.id ?? this.address;
  }

  /** Whether the node has announced its end, so that there is no session. */
  get hasLeft(): boolean {
    return this.#hasSaidGoodbye && !this.session.isOpen;
  }

  /** Milliseconds until a draining node is gone at the latest and may return. Undefined: unknown. */
  get msUntilGone(): number | undefined {
    return this.#drainsUntil && Math.max(0, Math.ceil(this.#drainsUntil - this.#options.clock.now()));
  }

  /** Whether the node is up or may come up without help. */
  get mayBeUp(): boolean {
    return this.state !== 'draining' && this.state !== 'closed' && !isPermanent(this.trouble);
  }

  get takesJobs(): boolean {
    return this.state === 'up' && !this.session.isBlocked;
  }

  /** Number of running casts. */
  get load(): number {
    return this.session.casts.size;
  }

  /** How many times slower than others the node answers. 1: unknown. */
  get slowness(): number {
    return this.#options.slowness?.(this) ?? 1;
  }

  get circuitState(): CircuitState {
    return this.circuit.state(this.#options.clock.now());
  }

  /** Whether the cast is open and its session can be reached. Checked before every start. */
  holds(counter: number): boolean {
    const { session, state } = this;
    const isReachable = state === 'up' || state === 'draining' || session.isInDoubt;
    return session.casts.has(counter) && isReachable && session.isLinked;
  }

  /** Whether messages can be sent to it. A suspect node answers them when it recovers, or they fail with its session. */
  get takesMessages(): boolean {
    return this.state === 'up' || this.state === 'suspect' || this.state === 'draining';
  }

  /** This process was paused. The node gets no new jobs until it has shown that it still has the session. */
  doubt(): void {
    const { session } = this;
    if (!session.isOpen) return;
    session.probe(this.#options.ask(this, 'ping'), () => {
      if (this.state === 'suspect' && responds(session)) this.#setState('up');
    });
    if (this.state === 'up') this.#setState('suspect');
  }

  /** Gives it no new jobs, as if it drained, because no list contains it. */
  retire(): void {
    this.isRetired = true;
    this.session.note('node-retired');
    if (this.state === 'up') this.#setState('draining');
  }

  /** Gives it new jobs again, unless it drains itself. */
  restore(): void {
    if (this.isRetired) this.session.note('node-restored');
    this.isRetired = false;
    if (this.state === 'draining' && !this.#hasSaidGoodbye) this.#setState(responds(this.session) ? 'up' : 'suspect');
  }

  /** Ends the idle session. The node is not dialled until `wake` is called. */
  rest(): void {
    const error = new ClusterError('closed', 'Nobody has used the session for a while.', { node: this.name });
    this.session.note('node-rests');
    this.#dialler.supersede();
    this.session.end(error)?.close(CloseCode.normal, error.text);
    this.#down(error, 'resting');
    // The guardian forgets the node under its old name, even if it is used again by then.
    this.#guarded.replace(this.address);
  }

  /** Dials the node if it is resting. */
  wake(): void {
    if (this.state !== 'resting') return;
    this.#setState('dialling');
    void this.#dialler.dial();
  }

  /** Replaces the addresses after the node list has given new ones for the same node. */
  readdress(addresses: readonly string[]): void {
    this.addresses.splice(0, Infinity, ...addresses);
    this.#guarded.readdress(addresses);
  }

  /** Switches to this link, over which the node was found at other addresses. */
  async moveTo(addresses: readonly string[], link: Link): Promise<void> {
    const { session } = this;
    this.#dialler.supersede();
    const isSameProcess = link.peer.incarnation === this.incarnation;
    if (isSameProcess) this.readdress(addresses);
    else {
      if (session.isOpen) this.#lose(endedProcess(this.name));
      this.addresses.splice(0, Infinity, ...addresses);
      this.#guarded.replace(this.address);
    }
    if (!session.isOpen) session.hangUp('it was found at another address');
    await this.#dialler.take(link);
  }

  /** Another node has its address. The previous node is found again when a list contains it. */
  vacate(): void {
    if (this.session.isOpen) this.#lose(endedProcess(this.name));
    this.#guarded.replace(this.address);
    this.#options.renamed?.(this);
    this.id = this.incarnation = undefined;
    this.#setJobs({ jobs: [] });
    this.labels = {};
  }

  /** Forgets the node, once no list contains it and it has no jobs or objects of this coordinator. */
  leave(): void {
    this.session.note('node-forgotten');
    this.close('no list of nodes has it any more');
    this.#guarded.forget();
  }

  /** Gives the session up, if there is one, and opens another. */
  giveUp(why: string): void {
    if (this.session.isOpen) this.#lose(new ClusterError('down', why, { node: this.name }));
  }

  /** Closes the connection permanently. The guardian ends running jobs. */
  close(reason: string): void {
    this.#dialler.stop();
    this.session.channel?.close(CloseCode.normal, reason);
    const error = new ClusterError('closed', reason, { node: this.name });
    this.session.end(error);
    this.#down(error, 'closed');
  }

  /** This incarnation is over: every reference gets `error`, and there are no more dials. */
  abandon(error: ClusterError): void {
    this.#dialler.stop();
    this.session.end(error)?.abort(error.message);
    this.#down(error, 'closed');
  }

  async #linked(link: Link): Promise<void> {
    const { session } = this;
    if (this.#options.admit?.(this, link) === false) return;
    link.unref?.();
    if (session.isOpen && session.channel !== undefined) {
      if (link.peer.incarnation === this.incarnation) return this.#resume(session.channel, link);
      this.#lose(endedProcess(this.name));
      this.#dialler.cancelRetry(); // This link replaces the next dial.
    }
    this.id = link.peer.id;
    this.incarnation = link.peer.incarnation;
    const channel = session.attach(link);
    this.#dialler.advance();
    // The guardian must be linked before the first cast. Otherwise a crash in between would leave jobs running.
    await this.#guarded.guard(link.peer.id, this.addresses);
    this.#dialler.advance();
    if (this.#dialler.stopped || session.channel !== channel) return;
    this.#setState('opening');
    session.open();
  }

  #message(message: Message): void {
    switch (message.type) {
      case 'session-accepted':
        return this.#accepted(message);
      case 'session-refused':
        return this.#lose(refusedSession(this.name, message));
      case 'go-away':
      case 'drain-time':
        this.#drainsUntil = message.left === undefined ? undefined : this.#options.clock.now() + message.left;
        if (message.type === 'drain-time') return;
        this.#hasSaidGoodbye = true;
        return this.#setState('draining');
      case 'jobs-changed':
        return this.#setJobs(message);
      default:
        return this.#options.other(this, message);
    }
  }

  #accepted(message: Extract<Message, { type: 'session-accepted' }>): void {
    const { channel, number } = this.session;
    if (channel === undefined || message.session !== number) return;
    this.upAt = this.#options.clock.now();
    this.bornAt = message.age === undefined ? undefined : this.upAt - message.age;
    this.#dialler.succeeded();
    this.trouble = undefined;
    this.#setJobs(message);
    this.places = new Map(message.places?.map(({ job, most }) => [job, most]));
    this.#hasSaidGoodbye = false;
    this.labels = Object.fromEntries(message.labels.map(({ name, value }) => [name, value]));
    this.defaults = message.defaults;
    this.session.accept(channel, message);
    if (this.circuit.isOpen) this.#sendCircuit(); // A new session does not know the state of the circuit.
    this.#setState('up');
  }

  /** Informs the node's operators. The id 0 requests no answer. */
  #sendCircuit(): void {
    if (this.session.isOpen) this.session.send({ type: 'request', id: 0, name: 'circuit', value: this.circuit.report });
  }

  /** A session survives its link. The node is suspect until another link resumes the session or it is given up. */
  #broken(end: LinkEnd): void {
    this.session.note('link-broke', () => ({ by: end.by }));
    this.#setTrouble(lostSession(this.name, end));
    if (this.state === 'up') this.#setState('suspect');
    this.#dialler.retry();
  }

  #resume(channel: Channel, link: Link): void {
    if (channel.works) return link.abort('the previous link works again');
    if (this.state === 'up') this.#setState('suspect');
    this.#resumer.ask(channel, link, this.session.number, (answer) => {
      if (answer.is === 'unanswered') return this.#dialler.retry();
      this.#resumer.stop();
      this.#dialler.cancelRetry();
      if (answer.is === 'refused') return this.#lose(refusedSession(this.name, answer.refusal));
      this.trouble = undefined;
      this.session.resumed(link, answer.read);
      if (this.state === 'suspect') this.#setState('up');
    });
  }

  #dialFailed(error: ClusterError): void {
    const { session } = this;
    if (!session.isOpen) {
      if (error.detail === 'expect') this.vacate();
      this.#setTrouble(error);
      if (error.code === 'version_mismatch') this.#dialler.slowDown();
      this.#setState('dialling');
      session.hangUp('dialling again');
      return this.#dialler.retry();
    }
    if (session.channel?.works === true) return;
    if (this.state !== 'up') this.#setTrouble(error);
    const left = this.#resumer.failed(error);
    if (left === 0 && !session.isLinked) this.#lose(endedProcess(this.name, error));
    else this.#dialler.retry(left === 0 ? Infinity : left); // The link still exists but is silent. Its own timeout decides.
  }

  #ended(end: LinkEnd, peer: Peer): void {
    if (isViolation(end)) this.#dialler.violated();
    // If the versions differ, the next session will end in the same way.
    const mismatch = versionError(peer, end);
    if (mismatch !== undefined) this.#dialler.slowDown();
    // If the node has refused to resume the session, for example over a wrong secret, that error is still the one to
    // report.
    this.#lose(lostSession(this.name, end), isPermanent(this.trouble) ? this.trouble : mismatch);
  }

  /** Gives the session up and dials again. `trouble`: why the node is not up, if it is more than the end of the session. */
  #lose(error: ClusterError, trouble: ClusterError = error): void {
    if (this.session.isOpen) this.#options.lost?.();
    this.session.end(error)?.abort(error.text);
    this.#down(error, 'dialling', trouble);
    this.#dialler.retry();
  }

  /** The session has ended. Every reference gets `down`. */
  #down(error: ClusterError, next: 'dialling' | 'closed' | 'resting', trouble = error): void {
    this.#resumer.stop();
    if (next === 'closed') this.trouble = error;
    else if (next === 'dialling') this.#setTrouble(trouble);
    this.#setState(next);
    this.session.failCasts(error);
  }

  #setJobs({ jobs, writers, release }: Omit<Extract<Message, { type: 'jobs-changed' }>, 'type'>): void {
    this.release = release;
    const before = this.jobs;
    this.jobs = new Map(jobs.map((job) => [job.name, writers?.includes(job.name) ? { ...job, writes: true } : job]));
    this.#options.jobsChanged?.(this, before);
  }

  #setSuspect(silent: boolean): void {
    if (silent && this.state === 'up') this.#setState('suspect');
    else if (!silent && this.state === 'suspect' && !this.session.isInDoubt) this.#setState('up');
    if (this.session.isOpen && !silent) this.#dialler.cancelRetry();
  }

  /** Records why the node is not up. Does not report a repeated error, or one that the previous error caused. */
  #setTrouble(error: ClusterError): void {
    const before = this.trouble;
    this.trouble = error;
    if (before !== undefined && (error.message === this.#reported || error.cause === before)) return;
    this.#reported = error.message;
    this.#options.troubled?.(this);
  }

  #setState(next: NodeState): void {
    // A node that no list contains is treated like a draining one.
    const state = next === 'up' && this.isRetired ? 'draining' : next;
    if (this.state === state || this.state === 'closed') return;
    this.state = state;
    this.#options.changed(this);
  }
}

function responds({ isLinked, channel }: Session): boolean {
  return isLinked && channel?.isSuspect === false;
}
