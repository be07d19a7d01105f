// The agent of a node: it receives the messages of all links, and routes them by the role of the peer.
//
//   coordinator   session messages go to `Sessions`, job messages to `Jobs`
//   guardian      renews or ends its coordinator's session, fences it, and kills its jobs
//   operator      requests go to `answer`, one per tick; object messages go to `Objects`. A coordinator may send both
//
// `Sessions` returns effects, which `#perform` carries out. `Jobs` reaches the links through `#port`.

import type {
  JobTraits,
  Clock,
  Constants,
  Kill,
  Link,
  LinkEnd,
  Message,
  Peer,
  Renew,
  Request,
  Response,
  Timer,
} from '@muster/rexi';
import { chance, Channel, CloseCode, ClusterError, constants as tableOf, ProtocolError } from '@muster/rexi';
import { Registry } from '@muster/metrics';
import type { Executors } from '../contract/executor.ts';
import type { Log } from '../log/log.ts';
import { noLog } from '../log/log.ts';
import { ChildRequestProxy, isAsk } from './jobs/child-request-proxy.ts';
import { Closing } from './closing.ts';
import { Drain } from './drain.ts';
import type { HandOver } from '../contract/hand-over.ts';
import { maxWaiting } from './jobs/backpressure.ts';
import type { JobsOptions } from './jobs/jobs.ts';
import { Jobs } from './jobs/jobs.ts';
import type { Polling } from './jobs/polling.ts';
import type { JobsPort } from './jobs/jobs-port.ts';
import type { Labels } from './labels.ts';
import type { Lanes } from './lanes/lanes.ts';
import type { Limits } from './jobs/limits.ts';
import { JobMetrics } from './metrics/job-metrics.ts';
import { observeNode } from './metrics/observe-node.ts';
import type { Objects } from './objects.ts';
import { onlyAnswers, Sessions } from './sessions.ts';
import { recordEvent } from './record.ts';
import type { RequestedNode, Shell } from './requests/requested-node.ts';
import { answer } from './requests/requests.ts';
import type { LinkId, Session, SessionEffect } from './sessions.ts';

/** Messages that require a session. */
const needsSession: ReadonlySet<string> = new Set([
  'cast',
  'cast-args',
  'stream-start',
  'stream-cancel',
  'ack',
  'kill',
  'answer',
  'overdue',
  'recast',
  'recall',
]);

/** Messages whose answers can be larger than themselves. */
const hasAnswer: ReadonlySet<string> = new Set(['cast', 'request', 'object-get']);

export interface AgentOptions extends Pick<JobsOptions, 'holdings' | 'showJobData'> {
  readonly id: string;
  /** The node's incarnation, as its links have proved it. */
  readonly incarnation: string;
  readonly clock: Clock;
  readonly constants?: Constants;
  readonly executors: Executors;
  readonly lanes: Lanes;
  /** The limits of each job. Default: the declarations of the jobs. */
  readonly limits?: Limits;
  /** Why the node accepts no jobs now. Undefined: it does. Default: always. */
  readonly room?: () => string | undefined;
  readonly objects: Objects;
  /** The node's labels. Default: none. */
  readonly labels?: Labels;
  /** Parts that hand something over when the node drains, in addition to its objects. Default: none. */
  readonly handOvers?: readonly HandOver[];
  /** The functions of the node that operators can use. Default: the agent's own drain and constants, without a log. */
  readonly shell?: Shell;
  /** Receives the events of the node. Default: none. */
  readonly note?: (event: string, facts: Record<string, unknown>) => void;
  /** Whether `note` also hears the start and the end of each job. Default: yes. @internal */
  readonly notesJobs?: boolean;
  /** Receives the log lines of the node and its jobs. Default: none. */
  readonly log?: Log;
  /** The registry for the node's metrics. Default: a new one. */
  readonly metrics?: Registry;
  /** Called when a link to a coordinator or guardian is silent, and may be cut. Default: none. */
  readonly quiet?: () => void;
  /** Called for each renewal of a lease, with its new end. Default: none. */
  readonly renewed?: (session: Session, leaseEnd: number) => void;
  /** Default: the agent never polls. */
  readonly polling?: Polling | undefined;
}

/** The agent's state of one link. */
interface Conversation {
  readonly id: LinkId;
  readonly channel: Channel;
  readonly incarnation: string;
  /** Requests that wait for an answer. One is answered per tick, while the link has capacity. */
  readonly requests: Request[];
  /** Number of requests that are being answered. */
  answering: number;
  /** Whether the next request waits for capacity on the link. */
  held: boolean;
  /** Number of unconfirmed kills. */
  kills: number;
  /** Whether a session was opened over this link. */
  accepted: boolean;
  /** Whether anything other than heartbeats was received. */
  spoken: boolean;
}

/** The properties of the jobs, for coordinators. */
function jobsOf({ jobs }: Executors): JobTraits[] {
  return [...jobs.values()].map(({ name, stream, idempotent = false, resumable = false, ranged = false }) => ({
    name,
    stream,
    idempotent,
    resumable,
    ranged,
  }));
}

/**
 * The agent of a worker node. It owns links, sessions, leases, the job table and kills. It runs no user code, so it can
 * always handle a kill. `Sessions` and `Jobs` make the decisions; this class carries them out.
 */
export class Agent {
  readonly id: string;
  readonly incarnation: string;
  readonly labels: Labels;
  readonly jobs: Jobs;
  readonly log: Log;
  readonly #clock: Clock;
  readonly #constants: Constants;
  readonly #sessions: Sessions;
  readonly #childRequests: ChildRequestProxy;
  readonly #objects: Objects;
  readonly #executors: Executors;
  readonly #note: NonNullable<AgentOptions['note']>;
  readonly #renewed: NonNullable<AgentOptions['renewed']>;
  readonly #quiet: () => void;
  readonly #requests: RequestedNode;
  readonly #links: Map<LinkId, Conversation> = new Map();
  readonly #drain: Drain;
  readonly #closing: Closing;
  #nextLink = 1;
  readonly #fences: Set<string> = new Set();
  #expiry: { readonly at: number; readonly timer: Timer } | undefined;

  constructor(options: AgentOptions) {
    const { id, clock, constants = tableOf(), executors, lanes, objects, note } = options;
    const { log = noLog, labels = {}, metrics = new Registry() } = options;
    this.id = id;
    this.incarnation = options.incarnation;
    this.#renewed = options.renewed ?? (() => undefined);
    this.#quiet = options.quiet ?? (() => undefined);
    this.#clock = clock;
    this.#constants = constants;
    this.#objects = objects;
    this.#executors = executors;
    this.log = log;
    this.labels = labels;
    this.#note = (event, facts) => {
      note?.(event, facts);
      recordEvent(log, event, facts);
      this.jobs.history.noted(event, facts);
    };
    this.#sessions = new Sessions({
      constants,
      labels: this.labels,
      defaults: 'start', // A node of 0.6 may have other defaults.
      began: clock.now(),
      jobs: () => jobsOf(executors),
    });
    this.#childRequests = new ChildRequestProxy({
      send: ({ session }, message) => this.#send(session, message),
      suspend: (job, isForClient) => this.jobs.parents.suspend(job, isForClient),
      resume: (job) => this.jobs.parents.resume(job),
      max: constants.jobs,
    });
    this.jobs = new Jobs({
      ...options,
      constants,
      port: this.#port(note !== undefined && options.notesJobs !== false),
      log,
      metrics: new JobMetrics(clock, metrics),
      polling: options.polling,
    });
    this.jobs.metrics.know(executors.jobs.values());
    this.#drain = new Drain({
      clock,
      constants,
      jobs: this.jobs,
      channels: () => [...this.#links.values()].map(({ channel }) => channel),
      handOvers: () => [objects, ...this.jobs.keptStates, ...(options.handOvers ?? [])],
      log,
    });
    this.#closing = new Closing(this.jobs, () => Array.from(this.#links.values(), ({ channel }) => channel));
    const { shell = this.#defaultShell() } = options;
    const sessions = this.#sessions;
    const about = { agent: this, sessions, lanes, executors, objects, shell };
    this.#requests = { ...about, clock, constants, note: this.#note, began: clock.now() };
    observeNode(metrics, this.#requests);
  }

  /** Accepts an authenticated link. */
  accept(link: Link): void {
    const id = (this.#nextLink += 1);
    const { incarnation } = link.peer;
    const channel = new Channel(link, {
      clock: this.#clock,
      constants: this.#constants,
      // The coordinator of a renewed session may be stalled. Its lease decides, not its socket.
      vouched: () => this.#sessions.current(incarnation, id) !== undefined,
      answers: onlyAnswers.to(link.peer.role),
      handler: {
        message: (message) => this.#message(conversation, message),
        drained: () => this.#drained(conversation),
        quiet: () => this.#quiet(),
        ...(link.peer.role === 'coordinator' && { broken: (end: LinkEnd) => this.#broken(conversation, end) }),
        ended: (end) => this.#ended(conversation, end),
      },
    });
    const conversation: Conversation = {
      id,
      channel,
      incarnation,
      requests: [],
      answering: 0,
      held: false,
      kills: 0,
      accepted: false,
      spoken: false,
    };
    this.#links.set(id, conversation);
    this.#objects.linked(id, (message, atHandOver) => channel.send(message, atHandOver));
    this.#closing.accepted();
  }

  /**
   * Refuses new casts, and gives running jobs `ms` to finish. Resolves when no job runs and everything was handed over.
   */
  drain(ms: number): Promise<void> {
    return this.#drain.run(ms);
  }

  /** Tells coordinators the new list of jobs. */
  announceJobs(): void {
    this.jobs.metrics.know(this.#executors.jobs.values());
    const jobs = jobsOf(this.#executors);
    for (const session of this.#sessions.all)
      if (session.state === 'open')
        this.#send(session, { type: 'jobs-changed', jobs: this.#withExtensionEntries(jobs), ...this.#aboutJobs });
  }

  /** Ends all links and jobs. This takes at most K, or `saveMs` if extensions need that. */
  async close(reason: string, saveMs: number = 0): Promise<void> {
    this.#drain.cutShort();
    await this.#closing.run(reason, saveMs);
    this.#objects.close();
    this.jobs.history.close();
    this.#expiry?.timer.cancel();
  }

  /** Number of open links by role. */
  get links(): Record<string, number> {
    const counts: Record<string, number> = {};
    for (const { channel } of this.#links.values()) {
      if (channel.linked) counts[channel.peer.role] = (counts[channel.peer.role] ?? 0) + 1;
    }
    return counts;
  }

  /** The other ends of all open links. */
  get peers(): Peer[] {
    return [...this.#links.values()].flatMap(({ channel }) => (channel.linked ? channel.peer : []));
  }

  #message(from: Conversation, message: Message): void {
    if (this.#closing.isDeaf && from.channel.peer.role === 'coordinator') return;
    const now = this.#clock.now();
    this.#checkReads(from, message);
    // Leases come first. After a stop of the node, they may have expired while messages waited in the socket.
    if (now >= this.#sessions.nextExpiry) this.#perform(this.#sessions.expire(now));
    if (from.channel.peer.role === 'guardian') this.#guardian(from, message, now);
    else if (from.channel.peer.role === 'coordinator') this.#coordinator(from, message, now);
    else this.#other(from, message);
    from.spoken ||= message.type !== 'heartbeat';
    // Messages about jobs change no lease.
    if (!needsSession.has(message.type)) this.#scheduleExpiry();
  }

  #coordinator(from: Conversation, message: Message, now: number): void {
    if (message.type === 'session-open') {
      const { peer, isDirect } = from.channel;
      return this.#perform(
        this.#sessions.opening(from.incarnation, from.id, message.session, now, peer.supports, isDirect),
      );
    }
    if (message.type === 'session-resume') {
      // Earlier messages would belong to another session or none.
      if (from.spoken)
        throw new ProtocolError(CloseCode.badState, 'A session can only be resumed by the first message on a link.');
      const { id: link, incarnation } = from;
      const { session, read } = message;
      return this.#perform(this.#sessions.resuming({ incarnation, link, session, read }, now));
    }
    if (message.type === 'renew') {
      return this.#renew(from, message, now);
    }
    if (!needsSession.has(message.type)) return this.#other(from, message);
    const session = this.#sessions.current(from.incarnation, from.id);
    if (session !== undefined) return this.#inSession(from, session, message);
    // Late messages of an ended session are ignored. Before the first session, they are a violation.
    if (!from.accepted) {
      throw new ProtocolError(CloseCode.badState, `The peer sent "${message.type}" before a session was accepted.`);
    }
  }

  #renew({ incarnation }: Conversation, { session, stamp }: Renew, now: number): void {
    this.#perform(this.#sessions.renew(incarnation, session, stamp, now));
    const open = this.#sessions.open(incarnation);
    if (open?.number === session) this.#renewed(open, this.#sessions.leaseEnd(open));
  }

  #inSession(from: Conversation, session: Session, message: Message): void {
    switch (message.type) {
      case 'cast':
        return this.jobs.cast(session, message);
      case 'cast-args':
        return this.jobs.castArgs(session, message);
      case 'stream-start':
        return this.jobs.streams.start(session, message);
      case 'ack':
        return this.jobs.streams.ack(session, message);
      case 'stream-cancel':
        return this.jobs.termination.cancel(session, message.counter);
      case 'kill':
        return this.#kill(from, session, message);
      case 'answer':
        return this.#childRequests.answered(message);
      case 'overdue':
        return this.jobs.termination.overdue(session, message);
      case 'recall':
        return this.jobs.termination.recall(session, message.counters);
      case 'recast':
        return this.jobs.recast(session, message);
    }
  }

  /**
   * Disconnects a peer that sends requests without reading the answers, because they cannot be stored endlessly. A slow
   * peer may continue up to twice the limit.
   */
  #checkReads({ channel }: Conversation, { type }: Message): void {
    const { bodyQueue, write } = this.#constants;
    if (channel.isDirect || !hasAnswer.has(type)) return;
    // One result may exceed the limit by itself. No more of them pile up, since executors are not read meanwhile.
    const waiting = channel.bodyWaiting - channel.largeWaiting;
    if (waiting <= bodyQueue) return;
    if (channel.unreadFor < write && waiting <= 2 * bodyQueue) return;
    throw new ProtocolError(
      CloseCode.overflow,
      `The peer sends requests but leaves ${bodyQueue} bytes of answers unread.`,
    );
  }

  /** Kills jobs of the session and confirms it if requested. */
  #kill(from: Conversation, session: Session | undefined, message: Kill, by?: 'guardian'): void {
    const { confirm } = message;
    if (confirm !== 0) this.#checkOpenRequests((from.kills += 1));
    const gone = session === undefined ? Promise.resolve() : this.jobs.termination.kill(session, message, by);
    if (session !== undefined) this.#objects.killed(session, message.counters);
    if (confirm === 0) return;
    void gone.then(() => {
      from.kills -= 1;
      from.channel.send({ type: 'killed', confirm });
    });
  }

  #checkOpenRequests(questions: number): void {
    if (questions <= this.#constants.questions) return;
    throw new ProtocolError(CloseCode.badState, `The peer has more than ${this.#constants.questions} open requests.`);
  }

  #guardian(from: Conversation, message: Message, now: number): void {
    const { incarnation, id } = from;
    if (message.type === 'guard') return this.#perform(this.#sessions.guard(incarnation, id, message.number, now));
    if (message.type === 'heartbeat') return this.#staggerHeartbeats(incarnation);
    if (!this.#sessions.isGuardian(incarnation, id)) {
      throw new ProtocolError(CloseCode.badState, 'A guardian must send its number first.');
    }
    if (message.type === 'renew') this.#renew(from, message, now);
    else if (message.type === 'end')
      this.#perform(this.#sessions.endedByGuardian(incarnation, id, message.session, now));
    else if (message.type === 'fence') this.#fence(from, now);
    else if (message.type === 'kill') this.#kill(from, this.#sessions.open(incarnation), message, 'guardian');
  }

  /**
   * Staggers the heartbeats: the guardian gets a timestamp now, and its coordinator the next one half an interval
   * later. So the newest echoed timestamp is never older than that, and a cut network has nearly a whole lease to
   * recover.
   */
  #staggerHeartbeats(incarnation: string): void {
    const link = this.#sessions.open(incarnation)?.link;
    if (link !== undefined) this.#links.get(link)?.channel.beatBetween();
  }

  #fence({ incarnation, id }: Conversation, now: number): void {
    this.#note('fence', { incarnation });
    this.#perform(this.#sessions.fence(incarnation, id, now));
    // Repeated fences are answered once within K.
    if (this.#fences.has(incarnation)) return;
    this.#fences.add(incarnation);
    this.#clock.after(this.#constants.kill, () => {
      this.#fences.delete(incarnation);
      this.#perform(
        this.#sessions.fenceOverdue(
          incarnation,
          this.jobs.table.of(incarnation).map(({ counter }) => counter),
        ),
      );
    });
  }

  #other(from: Conversation, message: Message): void {
    if (message.type !== 'request') return this.#objects.message(from.id, message);
    this.#checkOpenRequests(from.requests.push(message) + from.answering);
    if (from.requests.length === 1) this.#answerNext(from);
  }

  /**
   * Answers one request per tick, because an answer may cover tens of thousands of jobs, and one frame may contain
   * thousands of requests.
   */
  #answerNext(from: Conversation): void {
    this.#clock.soon(() => {
      from.held = from.channel.bodyWaiting >= maxWaiting(this.#constants);
      if (from.held) return;
      const request = from.requests.shift();
      if (request === undefined || from.channel.ended) return;
      void this.#answer(from, request);
      if (from.requests.length > 0) this.#answerNext(from);
    });
  }

  async #answer(from: Conversation, request: Request): Promise<void> {
    const { channel } = from;
    let open = 1;
    from.answering += open;
    // This comes before the answer, because the peer may then send its next request at once.
    const send = (response: Response): void => {
      from.answering -= open;
      open = 0;
      channel.send(response);
    };
    try {
      await answer(this.#requests, { peer: channel.peer, send }, request);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      channel.close(error.closeCode, error.message);
    }
  }

  #drained(from: Conversation): void {
    if (from.held) this.#answerNext(from);
    from.held = false;
    const session = this.#sessions.current(from.incarnation, from.id);
    if (session !== undefined) this.jobs.backpressure.drained(session);
  }

  /** Handles a lost connection. Returns whether the link has a session, which may resume over a new one. */
  #broken(from: Conversation, end: LinkEnd): boolean {
    const { incarnation, id } = from;
    if (this.#sessions.current(incarnation, id) === undefined) return false;
    this.#note('link-broke', { incarnation, role: from.channel.peer.role, ...end });
    this.#perform(this.#sessions.linkBroke(incarnation, id, end.by, this.#clock.now()));
    return true;
  }

  /** The session continues over a new link, which it takes from the new conversation. */
  #move({ session, link: id, read }: Extract<SessionEffect, { do: 'move' }>): void {
    const known = session.link === undefined ? undefined : this.#links.get(session.link);
    const opening = this.#links.get(id);
    if (known === undefined || opening === undefined) return;
    // This comes first. Otherwise more messages could arrive on the old link than this side reports.
    known.channel.leave('a newer link resumes the session');
    opening.channel.send({ type: 'session-resumed', session: session.number, read: known.channel.read });
    const link = opening.channel.release();
    this.#links.delete(id);
    this.#objects.unlinked(id);
    if (link === undefined) return;
    this.#note('session-resumed', { incarnation: session.incarnation, session: session.number });
    known.channel.move(link, read);
  }

  #ended(from: Conversation, end: LinkEnd): void {
    this.#links.delete(from.id);
    this.#objects.unlinked(from.id);
    this.#note('link-ended', { incarnation: from.incarnation, role: from.channel.peer.role, ...end });
    const session = this.#sessions.current(from.incarnation, from.id);
    this.#perform(this.#sessions.linkEnded(from.incarnation, from.id, end.by, this.#clock.now()));
    // A paused executor must be read again, because it could not report the end of its job otherwise.
    if (session !== undefined) this.jobs.backpressure.drained(session);
    this.#scheduleExpiry();
  }

  #perform(effects: readonly SessionEffect[]): void {
    for (const effect of effects) {
      switch (effect.do) {
        case 'send':
          this.#sendTo(effect);
          break;
        case 'close':
          this.#links.get(effect.link)?.channel.close(effect.code, effect.reason);
          break;
        case 'opened':
          this.#accepted(effect.session);
          if (effect.session.link !== undefined) this.#objects.opened(effect.session.link, effect.session);
          this.#note('session-opened', { incarnation: effect.session.incarnation, session: effect.session.number });
          break;
        case 'move':
          this.#move(effect);
          break;
        case 'end':
          this.#objects.endSession(effect.session);
          this.jobs.termination.endSession(effect.session, effect.code, effect.by, effect.since);
          break;
      }
    }
    this.#scheduleExpiry();
  }

  #withExtensionEntries(jobs: readonly JobTraits[]): readonly JobTraits[] {
    return [...jobs, ...this.jobs.extensions.flatMap((each) => each.announced?.() ?? [])];
  }

  get #aboutJobs(): { writers?: string[]; release?: string } {
    const [writers, release] = [this.jobs.writers(), this.#executors.jobsRelease];
    return { ...(writers.length > 0 && { writers }), ...(release !== undefined && { release }) };
  }

  #sendTo({ link, message }: Extract<SessionEffect, { do: 'send' }>): void {
    const channel = this.#links.get(link)?.channel;
    const places = message.type === 'session-accepted' ? this.jobs.places : [];
    channel?.send(
      message.type === 'session-accepted'
        ? {
            ...message,
            jobs: this.#withExtensionEntries(message.jobs),
            ...(places.length > 0 && { places }),
            ...this.#aboutJobs,
          }
        : message,
    );
    // This coordinator was not linked when the drain was announced.
    if (message.type === 'session-accepted' && this.jobs.admission.draining && channel !== undefined)
      this.#drain.announce(channel);
  }

  #accepted({ link }: Session): void {
    const conversation = link === undefined ? undefined : this.#links.get(link);
    if (conversation !== undefined) conversation.accepted = true;
  }

  /** Sets one timer for the next expiry. */
  #scheduleExpiry(): void {
    const at = this.#sessions.nextExpiry;
    if (this.#expiry !== undefined && this.#expiry.at <= at) return;
    this.#expiry?.timer.cancel();
    if (at === Infinity) return void (this.#expiry = undefined);
    const late = chance(this.#clock, 'late-expiry', 0.05) ? 20 : 0;
    const timer = this.#clock.after(Math.max(0, at - this.#clock.now()) + late, () => {
      this.#expiry = undefined;
      this.#perform(this.#sessions.expire(this.#clock.now()));
    });
    this.#expiry = { at, timer };
  }

  #send(session: Session, message: Message, left?: () => void): void {
    this.#channelOf(session)?.send(message, left && (() => (left(), message)));
  }

  #channelOf({ link }: Session): Channel | undefined {
    return link === undefined ? undefined : this.#links.get(link)?.channel;
  }

  #defaultShell(): Shell {
    return {
      drain: async (ms) => (await this.drain(ms), await this.close('the node has drained')),
      reload: async () => (await this.#executors.reload?.(), this.announceJobs()),
      config: () => ({ id: this.id, constants: this.#constants }),
      log: this.log,
    };
  }

  /** Builds the interface through which `Jobs` uses the agent. `isWatched`: a listener receives all events. */
  #port(isWatched: boolean): JobsPort {
    return {
      send: (session, message, left) => this.#send(session, message, left),
      hurry: (session) => this.#channelOf(session)?.hurry(),
      forget: (session, counter) => this.#channelOf(session)?.forget(counter),
      waiting: (session) => this.#channelOf(session)?.bodyWaiting ?? 0,
      sessions: () => this.#sessions.all,
      gone: (session, killed) => this.#perform(this.#sessions.jobsGone(session, killed, this.#clock.now())),
      adopt: (session, keys) => this.#objects.adopt(session, keys),
      release: (task) => {
        this.#childRequests.over(task);
        this.#objects.endJob(task);
      },
      cancelRequests: (task) =>
        this.#childRequests.over(task, new ClusterError('cancelled', 'The job that sent this request was aborted.')),
      operate: (job, operation, payload) =>
        isAsk(operation)
          ? this.#childRequests.ask(job, operation, payload)
          : this.#objects.operate(job, operation, payload),
      followsJobs: () => isWatched || this.log.has('debug'),
      note: (event, facts) => this.#note(event, facts),
    };
  }
}
