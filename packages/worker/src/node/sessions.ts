// The node's side of the session protocol, as a pure state machine. `Sessions` keeps one record per incarnation of a
// coordinator: its current session, its guardian and its fence. The agent calls a method for each event, and performs
// the returned effects. Two heaps hold the deadlines: when a session expires, and when a record can be forgotten.

import type { Constants, JobTraits, LinkEnd, Message, Role, Supports } from '@muster/rexi';
import { CloseCode, graceAtEnd, maxListed } from '@muster/rexi';
import type { SessionView } from '../contract/views.ts';
import { DeadlineHeap } from '../supervisor/deadline-heap.ts';
import type { Labels } from './labels.ts';

/**
 * Identifies a link and the conversation that started on it. The conversation of a session may continue over other
 * links and keeps this id.
 */
export type LinkId = number;

/** Why a session has ended, as its jobs report it. */
export type SessionEndCode = 'lease_lost' | 'fenced' | 'down';

/** Actions for the agent. */
export type SessionEffect =
  | { readonly do: 'send'; readonly link: LinkId; readonly message: Message }
  | { readonly do: 'close'; readonly link: LinkId; readonly code: number; readonly reason: string }
  /**
   * End the session's jobs, release its objects, and then call `jobsGone`. `since`: when the cause came
   * about, for a lost lease the last sign of life.
   */
  | {
      readonly do: 'end';
      readonly session: Session;
      readonly code: SessionEndCode;
      readonly by: EndedBy;
      readonly since: number;
    }
  | { readonly do: 'opened'; readonly session: Session }
  /** The session continues over this link. Destroy the old one first. `read`: the last frame that the peer has read. */
  | { readonly do: 'move'; readonly session: Session; readonly link: LinkId; readonly read: number };

/** The part of a lease that the grace of jobs may take. A short lease needs its time for renewals. */
const maxGraceShare = 0.05;

/** The party that ended a session. */
export type EndedBy = 'lease' | 'guardian' | 'fence' | 'newer session' | 'closed links';

/** A coordinator's conversation with this node, while it may run jobs. */
export interface Session extends SessionView {
  readonly number: number;
  link: LinkId | undefined;
  /** The newest link of the session. */
  via: LinkId;
  /** The newest timestamp of this node that was echoed for the session. */
  lastEcho: number;
  /** Its coordinator is in this process, and needs no lease: the reaper watches both. */
  readonly isDirect?: boolean;
  state: 'waiting' | 'open' | 'ended';
  /** Whether the coordinator has opened its circuit breaker for this node. */
  avoids: boolean;
}

/** A request to resume a session over a new link. */
export interface Resuming {
  readonly incarnation: string;
  readonly link: LinkId;
  readonly session: number;
  /** The last frame that the coordinator has read. */
  readonly read: number;
}

interface Guardian {
  readonly number: number;
  link: LinkId | undefined;
  /** How the link has ended. Undefined: it has not. */
  lostBy: LinkEnd['by'] | undefined;
}

/** The known state of an incarnation. */
interface Incarnation {
  readonly id: string;
  /** The highest session number so far. */
  highest: number;
  guardian: Guardian | undefined;
  /** The session that may run jobs, now or soon. */
  session: Session | undefined;
  /** Ended sessions whose jobs have not all ended. */
  readonly dying: Set<Session>;
  fenced: { readonly until: number } | undefined;
  /** Links on which a fence waits for its answer. */
  readonly fencers: Set<LinkId>;
  killed: number;
  /** Since when both processes of the coordinator seem to be dead. */
  closedSince: number | undefined;
  /** When it was last active. */
  seen: number;
}

export interface SessionsOptions {
  readonly constants: Constants;
  readonly jobs: () => readonly JobTraits[];
  /** Default: none. */
  readonly labels?: Labels | undefined;
  readonly defaults?: 'start' | undefined;
  /** When the node was started. Default: its age is not sent to coordinators. */
  readonly began?: number;
}

/**
 * Decides which coordinators may run jobs on this node: sessions, leases, fences and guardians. Each event first ends
 * expired sessions. So after a stop, the node checks leases before it handles messages that waited in its sockets.
 *
 *     session-open ──> waiting ──(older sessions' jobs dead)──> open ──(lease, end, newer, fence, links closed)──> ended
 *                                                              ^__│  session-resume
 */
export class Sessions {
  readonly #constants: Constants;
  readonly #jobs: SessionsOptions['jobs'];
  readonly #labels: Labels;
  readonly #defaults: string | undefined;
  readonly #began: number | undefined;
  readonly #incarnations: Map<string, Incarnation> = new Map();
  /** When sessions expire, and when an incarnation can be forgotten. */
  readonly #endings: DeadlineHeap<Incarnation> = new DeadlineHeap();
  readonly #forgettings: DeadlineHeap<Incarnation> = new DeadlineHeap();

  constructor({ constants, jobs, labels = {}, defaults, began }: SessionsOptions) {
    this.#began = began;
    this.#constants = constants;
    this.#jobs = jobs;
    this.#labels = labels;
    this.#defaults = defaults;
  }

  /** The open session of an incarnation that uses this link. */
  current(incarnation: string, link: LinkId): Session | undefined {
    const session = this.#incarnations.get(incarnation)?.session;
    return session?.state === 'open' && session.link === link ? session : undefined;
  }

  /** The open session of an incarnation, for its guardian. */
  open(incarnation: string): Session | undefined {
    const session = this.#incarnations.get(incarnation)?.session;
    return session?.state === 'open' ? session : undefined;
  }

  /** All sessions that may run jobs, now or soon. */
  get all(): Session[] {
    return [...this.#incarnations.values()].flatMap(({ session }) => session ?? []);
  }

  /** A coordinator opens a session. */
  opening(
    incarnation: string,
    link: LinkId,
    number: number,
    now: number,
    supports: Supports = () => false,
    isDirect: boolean = false,
  ): SessionEffect[] {
    const effects = this.expire(now);
    const one = this.#recordOf(incarnation, now);
    if (one.fenced !== undefined) return [...effects, ...refuse(link, number, 'fenced', 'the incarnation was fenced')];
    if (number <= one.highest) {
      return [...effects, ...refuse(link, number, 'stale', `session ${one.highest} has been seen`)];
    }
    one.highest = number;
    one.closedSince = undefined;
    const older = one.session;
    const session: Session = {
      incarnation,
      number,
      supports,
      isDirect,
      link,
      via: link,
      lostBy: undefined,
      avoids: false,
      lastEcho: Math.floor(now),
      state: 'waiting',
    };
    one.session = session;
    if (older !== undefined) effects.push(...this.#end(one, older, 'down', 'newer session', now));
    return this.#scheduled(one, [...effects, ...this.#accept(one, now)]);
  }

  /** A coordinator resumes a session over a new link. The session must still be open. */
  resuming({ incarnation, link, session: number, read }: Resuming, now: number): SessionEffect[] {
    const effects = this.expire(now);
    const one = this.#recordOf(incarnation, now);
    if (one.fenced !== undefined) return [...effects, ...refuse(link, number, 'fenced', 'the incarnation was fenced')];
    const { session } = one;
    if (session?.number !== number || session.state !== 'open' || session.link === undefined) {
      return [...effects, ...refuse(link, number, 'session_unknown', `session ${number} is over`)];
    }
    // Sockets are read in any order, so a message on an old link may be read last.
    if (link < session.via) return [...effects, close(link, CloseCode.replaced, 'a newer link resumes the session')];
    session.via = link;
    session.lostBy = undefined;
    one.closedSince = undefined;
    return this.#scheduled(one, [...effects, { do: 'move', session, link, read }]);
  }

  /** When the lease of a session expires, as of now. */
  leaseEnd(session: Session): number {
    return session.isDirect === true ? Infinity : session.lastEcho + this.#constants.lease;
  }

  /** When a session expires: early enough that the grace period of its jobs ends within its lease. */
  #expiry(session: Session): number {
    return this.leaseEnd(session) - Math.min(graceAtEnd(this.#constants), maxGraceShare * this.#constants.lease);
  }

  /** The coordinator or its guardian echoes a timestamp of this node. */
  renew(incarnation: string, number: number, stamp: number, now: number): SessionEffect[] {
    const effects = this.expire(now);
    const one = this.#incarnations.get(incarnation);
    if (one?.session?.number !== number || stamp > now) return effects;
    one.session.lastEcho = Math.max(one.session.lastEcho, stamp);
    return this.#scheduled(one, effects);
  }

  /** A guardian sends its number. */
  guard(incarnation: string, link: LinkId, number: number, now: number): SessionEffect[] {
    const one = this.#recordOf(incarnation, now);
    const seen = one.guardian;
    if (seen !== undefined && number < seen.number) {
      return [close(link, CloseCode.staleGuardian, `guardian ${seen.number} has been seen`)];
    }
    one.guardian = { number, link, lostBy: undefined };
    one.closedSince = undefined;
    this.#schedule(one);
    if (seen?.link === undefined || seen.link === link) return [];
    return [close(seen.link, CloseCode.replaced, `guardian ${number} has taken over`)];
  }

  /** Whether this is the link of the incarnation's newest guardian. */
  isGuardian(incarnation: string, link: LinkId): boolean {
    return this.#incarnations.get(incarnation)?.guardian?.link === link;
  }

  /** The guardian reports that the incarnation is dead. */
  fence(incarnation: string, link: LinkId, now: number): SessionEffect[] {
    const one = this.#recordOf(incarnation, now);
    one.fenced = { until: now + this.#constants.fence };
    one.fencers.add(link);
    const effects = one.session === undefined ? [] : this.#end(one, one.session, 'fenced', 'fence', now);
    return this.#scheduled(one, [...effects, ...this.#answerFence(one, [])]);
  }

  /** The kill timeout has passed since a fence. Answers the fence with the jobs that still run. */
  fenceOverdue(incarnation: string, left: readonly number[]): SessionEffect[] {
    const one = this.#incarnations.get(incarnation);
    return one === undefined || one.fencers.size === 0 ? [] : this.#sayFenced(one, left);
  }

  /** The guardian reports that the coordinator has given up this session. */
  endedByGuardian(incarnation: string, link: LinkId, number: number, now: number): SessionEffect[] {
    const one = this.#recordOf(incarnation, now);
    // If the session has not been opened yet, it must not be opened later.
    one.highest = Math.max(one.highest, number);
    const session = one.session;
    const effects = session?.number === number ? this.#end(one, session, 'down', 'guardian', now) : [];
    return this.#scheduled(one, [...effects, { do: 'send', link, message: { type: 'ended', session: number } }]);
  }

  /** A session's link broke, and it waits for another one. */
  linkBroke(incarnation: string, link: LinkId, by: LinkEnd['by'], now: number): SessionEffect[] {
    return this.#unlinked(incarnation, link, by, now, link);
  }

  /** A conversation and its link have ended. */
  linkEnded(incarnation: string, link: LinkId, by: LinkEnd['by'], now: number): SessionEffect[] {
    this.#incarnations.get(incarnation)?.fencers.delete(link);
    return this.#unlinked(incarnation, link, by, now, undefined);
  }

  #unlinked(
    incarnation: string,
    link: LinkId,
    by: LinkEnd['by'],
    now: number,
    left: LinkId | undefined,
  ): SessionEffect[] {
    const one = this.#incarnations.get(incarnation);
    if (one === undefined) return [];
    one.seen = now;
    for (const end of [one.session, one.guardian]) {
      if (end?.link !== link) continue;
      end.link = left;
      end.lostBy = by;
    }
    one.closedSince = seemsDead(one) ? (one.closedSince ?? now) : undefined;
    return this.#scheduled(one, []);
  }

  /** The last job of an ended session has ended. */
  jobsGone(session: Session, killed: number, now: number): SessionEffect[] {
    const one = this.#recordOf(session.incarnation, now);
    one.dying.delete(session);
    one.killed += killed;
    return this.#scheduled(one, [...this.#accept(one, now), ...this.#answerFence(one, [])]);
  }

  /** Ends everything that has expired. */
  expire(now: number): SessionEffect[] {
    const effects: SessionEffect[] = [];
    for (let { first } = this.#endings; first !== undefined && first.at <= now; { first } = this.#endings) {
      effects.push(...this.#expireOne(first.key, now));
    }
    for (let { first } = this.#forgettings; first !== undefined && first.at <= now; { first } = this.#forgettings) {
      this.#forgettings.delete(first.key);
      this.#incarnations.delete(first.key.id);
    }
    return effects;
  }

  /** When the next session expires. Infinity: never. */
  get nextExpiry(): number {
    return this.#endings.first?.at ?? Infinity;
  }

  #expireOne(one: Incarnation, now: number): SessionEffect[] {
    const { session } = one;
    if (session === undefined) return this.#scheduled(one, []);
    const lost = now >= this.#expiry(session);
    const effects = lost
      ? this.#end(one, session, 'lease_lost', 'lease', session.lastEcho)
      : this.#end(one, session, 'down', 'closed links', one.closedSince ?? now);
    return this.#scheduled(one, effects);
  }

  #scheduled(one: Incarnation, effects: SessionEffect[]): SessionEffect[] {
    this.#schedule(one);
    return effects;
  }

  /** Updates the expiry after a change. */
  #schedule(one: Incarnation): void {
    const { session, closedSince } = one;
    if (session === undefined) this.#endings.delete(one);
    else {
      const closed = (closedSince ?? Infinity) + this.#constants.closedGrace;
      this.#endings.set(one, Math.min(this.#expiry(session), closed));
    }
    if (this.#busy(one)) this.#forgettings.delete(one);
    else this.#forgettings.set(one, Math.max(one.fenced?.until ?? 0, one.seen + this.#constants.fence));
  }

  #recordOf(id: string, now: number): Incarnation {
    const known = this.#incarnations.get(id);
    if (known !== undefined) {
      known.seen = now;
      this.#schedule(known);
      return known;
    }
    const fresh: Incarnation = {
      id,
      highest: 0,
      guardian: undefined,
      session: undefined,
      dying: new Set(),
      fenced: undefined,
      fencers: new Set(),
      killed: 0,
      closedSince: undefined,
      seen: now,
    };
    this.#incarnations.set(id, fresh);
    this.#schedule(fresh);
    return fresh;
  }

  /** An incarnation is remembered, including its fence, until none of its messages can arrive any more. */
  #busy({ session, guardian, dying }: Incarnation): boolean {
    return session !== undefined || guardian?.link !== undefined || dying.size > 0;
  }

  #end(one: Incarnation, session: Session, code: SessionEndCode, by: EndedBy, since: number): SessionEffect[] {
    const wasOpen = session.state === 'open';
    session.state = 'ended';
    if (one.session === session) one.session = undefined;
    const effects: SessionEffect[] = [];
    if (wasOpen) {
      one.dying.add(session);
      effects.push({ do: 'end', session, code, by, since });
    }
    if (session.link !== undefined)
      effects.push(close(session.link, closeCodes[code], `the session was ended by ${by}`));
    return effects;
  }

  #accept(one: Incarnation, now: number): SessionEffect[] {
    const session = one.session;
    if (session?.state !== 'waiting' || one.dying.size > 0 || session.link === undefined) return [];
    session.state = 'open';
    const stamp = Math.floor(now);
    session.lastEcho = stamp;
    const { lease, kill } = this.#constants;
    const message: Message = {
      type: 'session-accepted',
      session: session.number,
      stamp,
      lease,
      kill,
      jobs: this.#jobs(),
      labels: Object.entries(this.#labels).map(([name, value]) => ({ name, value })),
      ...(this.#defaults !== undefined && { defaults: this.#defaults }),
      ...(this.#began !== undefined && { age: Math.floor(now - this.#began) }),
    };
    return [
      { do: 'opened', session },
      { do: 'send', link: session.link, message },
    ];
  }

  #answerFence(one: Incarnation, left: readonly number[]): SessionEffect[] {
    return one.fenced === undefined || one.dying.size > 0 ? [] : this.#sayFenced(one, left);
  }

  #sayFenced(one: Incarnation, left: readonly number[]): SessionEffect[] {
    const links = [...one.fencers];
    one.fencers.clear();
    return links.map((link) => ({
      do: 'send',
      link,
      message: { type: 'fenced', killed: one.killed, left: left.slice(0, maxListed) },
    }));
  }
}

/**
 * Whether the coordinator and its guardian must both be dead, as in a container that has ended. Then their kernel has closed
 * the links. It resets a link on which something was unread, but so does a router that has forgotten its connections.
 * So one of the two must have been closed.
 */
function seemsDead({ session, guardian }: Pick<Incarnation, 'session' | 'guardian'>): boolean {
  const ends = [session?.lostBy, guardian === undefined ? 'reset' : guardian.lostBy];
  return ends.includes('peer') && ends.every((by) => by === 'peer' || by === 'reset');
}

const closeCodes: Record<SessionEndCode, number> = {
  lease_lost: CloseCode.leaseLost,
  fenced: CloseCode.fenced,
  down: CloseCode.replaced,
};

function close(link: LinkId, code: number, reason: string): SessionEffect {
  return { do: 'close', link, code, reason };
}

function refuse(link: LinkId, session: number, code: string, reason: string): SessionEffect[] {
  return [{ do: 'send', link, message: { type: 'session-refused', session, code, reason } }];
}

/** The rule is in an object so that test builds can break it. */
export const onlyAnswers = {
  /**
   * Whether a node sends this peer heartbeats only as answers to its own. So nothing is unread at a guardian that dies, and its
   * kernel closes the link. If something were unread, it would reset the link, as routers do that have forgotten it.
   */
  to: (role: Role): boolean => role === 'guardian',
};
