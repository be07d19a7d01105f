import { ClusterError, warn } from '@muster/base';
import type { ActorName } from '@muster/coordinator';
import type { ActorHost } from './actor-place.ts';
import { hasKind, homeOf, mayRun } from './actor-place.ts';
import { expectOne, hasNoCopies, outdatedOf } from './left-copies.ts';
import type { AskAboutLog, Heard, LogAnswer } from './log-answer.ts';
import { isConnected, nameOf } from './log-answer.ts';
import { hasNoLogs, inDoubt } from './missing-logs.ts';
import type { RostersOptions } from './rosters.ts';
import { Rosters } from './rosters.ts';

// Finds the node that has a durable actor's log, and creates or moves the log if needed. The files that place actors:
//
//   actor-place.ts    chooses a node for an actor's key
//   actor-location-cache.ts
//                     remembers where it was found
//   LogLocator        searches for a log that only one node has, and moves it
//   log-moves.ts      moves many logs: in a drain, and to spread them out
//   rosters.ts        knows which nodes hold such logs
//   missing-logs.ts   decides whether a log that was not found may begin anew
//   left-copies.ts    decides about the copies that an interrupted move has left

export interface LogLocatorOptions extends RostersOptions {
  /** Rejects if the node does not answer. */
  readonly ask: AskAboutLog;
  /** The actor's log is on this node. */
  readonly found: (name: ActorName, node: string) => void;
  /** Returns an id for a log transfer that is unique among all coordinators. */
  readonly journey: () => string;
}

interface MoveTerms {
  readonly ticket: number | undefined;
  /** Moves the log only if its actor has no messages. */
  readonly ifIdle?: boolean;
}

/** The maximum number of rounds of a search, while concurrent changes keep outdating the answers. */
const maxRounds = 8;

/**
 * Finds durable actors whose logs are stored on the nodes themselves. Such an actor runs only where its log is, so it
 * starts empty only if every node that may have the log denies it. A log moves if its node drains, or no longer has the
 * kind. A search asks all nodes (`#askAll`), judges the answers (`#settle`), and creates or moves the log (`#place`).
 * A ticket is the home's permission to create the log:
 *
 *     coordinator ── where ──> home      gives a ticket
 *                 ── where ──> others    void their tickets for this actor, so that of two searches at most one begins it
 *                 ── roster ─> all       only if it is news to them that the home holds such logs; then it asks again
 *                 ── begin ──> home      with the ticket
 */
export class LogLocator {
  readonly rosters: Rosters;
  readonly #options: LogLocatorOptions;
  /** Messages to one actor share a search. */
  readonly #searches: Map<string, Promise<string>> = new Map();
  /** The moves that searches wait for, by actor. */
  readonly #moves: Map<string, Promise<unknown>> = new Map();
  #hasDropped = false;

  constructor(options: LogLocatorOptions) {
    this.#options = options;
    this.rosters = new Rosters({
      ...options,
      ask: (...asked) => this.ask(...asked),
      departed: (actors) => void this.#sweep(actors).catch(() => undefined),
    });
  }

  /** @throws ClusterError `unavailable` if a node that cannot be reached may have the log */
  locate(name: ActorName): Promise<string> {
    const actor = `${name.kind}/${name.key}`;
    const known = this.#searches.get(actor);
    if (known !== undefined) return known;
    const search = this.#search(name).finally(() => this.#searches.delete(actor));
    this.#searches.set(actor, search);
    return search;
  }

  /**
   * Runs a move for those logs that this coordinator is not already searching or moving. Searches for them wait
   * meanwhile.
   */
  async moving<T>(actors: readonly string[], move: (free: readonly string[]) => Promise<T>): Promise<T> {
    const free = actors.filter((actor) => !this.#searches.has(actor) && !this.#moves.has(actor));
    const moved = move(free);
    for (const actor of free) this.#moves.set(actor, moved);
    return moved.finally(() => free.forEach((actor) => this.#moves.delete(actor)));
  }

  /** Moves the log of an idle actor from this node to its home. False: it is busy, or no longer there. */
  async sendHome(name: ActorName, from: ActorHost): Promise<boolean> {
    const heard = await this.#askAll(name);
    const [holder, ...others] = heard.filter(({ reason }) => reason === 'here');
    const home = heard.find(({ ticket }) => ticket !== undefined);
    if (holder?.node !== from || others.length > 0 || home === undefined || home === holder) return false;
    return this.#move(name, holder, home.node.name, { ticket: home.ticket, ifIdle: true });
  }

  async #search(name: ActorName): Promise<string> {
    await this.#moves.get(`${name.kind}/${name.key}`)?.catch(() => undefined);
    const journeys = new Set<string | undefined>([undefined]);
    for (let round = 0; round < maxRounds; round += 1) {
      const heard = await this.#askAll(name);
      // The target of a transfer may have answered before the transfer began.
      const isOutdated =
        heard.some(({ journey }) => !journeys.has(journey)) && heard.every(({ reason }) => reason !== 'here');
      for (const { journey } of heard) journeys.add(journey);
      const home = isOutdated ? undefined : await this.#settle(name, heard, round);
      if (home === undefined) continue;
      this.#options.found(name, home);
      return home;
    }
    throw unavailable(
      `The nodes have changed, or other services were faster, each time that actor ${name.kind}/${name.key} was to be placed; try again.`,
    );
  }

  async #askAll(name: ActorName): Promise<Heard[]> {
    const { rosters } = this;
    const asked = this.#options.nodes().filter((node) => mayRun(node, name.kind) || rosters.mayHold(node, name.kind));
    const home = this.#homeOf(name);
    const ask = (node: ActorHost): Promise<Heard> => rosters.ask('where', name, node, { isHome: node.name === home });
    const first = asked.find((node) => node.name === home && isConnected(node));
    const ofFirst = first && (await ask(first));
    const answers = asked.map((node) => ({ node, answer: node === first && ofFirst ? ofFirst : ask(node) }));
    // A log is on one node only. If it is found, the search does not wait for nodes that are known to be down.
    const early = await Promise.all(
      answers.map(async ({ node, answer }): Promise<Heard> => (isAway(node) ? { node, reason: 'unknown' } : answer)),
    );
    const late = Promise.all(answers.map(async ({ answer }) => answer));
    const isFound = early.some((each) => each.reason === 'here' && !each.isImported && !rosters.isGivenUp(each));
    const isWhole =
      first !== undefined &&
      early.every(({ node, reason }) => reason !== 'unknown' || hasNoLogs(node, rosters.entries));
    const heard = isFound || isWhole ? early : await late;
    return heard.map((each) => (rosters.isGivenUp(each) ? { ...each, reason: 'none', replaces: [] } : each));
  }

  /** Returns the node where the log is now. Undefined: the answers do not decide it, and the nodes must be asked again. */
  async #settle(name: ActorName, heard: readonly Heard[], round: number): Promise<string | undefined> {
    const { rosters } = this;
    const actor = `${name.kind}/${name.key}`;
    const holders = heard.filter(({ reason }) => reason === 'here');
    const imported = holders.find(({ isImported }) => isImported);
    if (imported !== undefined) return this.#settleImport(name, heard, imported);
    const resident = residentOf(name, holders);
    const given = heard.filter(({ reason }) => reason === 'given');
    if (resident !== undefined) {
      await Promise.all([
        rosters.spread(answering(heard)),
        this.#removeCopies(name, given, resident),
        this.#forgetCopies(name, heard),
      ]);
      return resident.node.name;
    }
    const outdated = outdatedOf(heard);
    if (outdated.length > 0) return this.#remove(name, outdated).then(() => undefined);
    await this.#forgetCopies(name, heard);
    // A log that was given away may have arrived at the missing node, and have grown there.
    const doubts = holders.length === 0 ? rosters.doubts(name.kind, heard) : [];
    if (doubts.length > 0) {
      await rosters.spread(answering(heard));
      throw inDoubt(actor, doubts, this.#options);
    }
    if (holders.length === 0) expectOne(actor, given);
    const holder = holders[0] ?? given[0];
    // The log may have arrived at a node after that node answered.
    if (holder === undefined && round === 0 && heard.some(({ hasLeft }) => hasLeft)) return undefined;
    const sharing = holder?.isShared === true && holders.length === 0 ? residentOf(name, given) : undefined;
    if (sharing !== undefined) return this.#takeBack(name, sharing.node, heard);
    if (holder !== undefined && (holder.isShared || !this.#staying().some(({ jobs }) => hasKind(jobs, name.kind))))
      throw new ClusterError('maintenance', `The node of actor ${actor} drains, and no other can take it.`, {
        detail: 'drain',
      });
    if (holder === undefined && rosters.isQueue(name.kind) && !rosters.beginsQueues)
      throw unavailable(
        `None of these nodes keeps the queue "${name.kind}", which the nodes begin themselves. List all nodes; if you have, see their logs.`,
      );
    return this.#place(name, heard, holder, round);
  }

  /**
   * A backup does not say where its logs were, so an import may bring an older copy of one that another node has. Such a copy is
   * removed, and any other is confirmed. @throws ClusterError `unavailable` if a node that does not answer may have the log
   */
  async #settleImport(name: ActorName, heard: readonly Heard[], { node, store }: Heard): Promise<undefined> {
    const actor = `${name.kind}/${name.key}`;
    const rivals = heard.filter((each) => each.store !== store && !each.isImported && !each.isRestored);
    if (rivals.some(({ reason }) => reason === 'here' || reason === 'given')) {
      if (!this.#hasDropped) warn(`Imported logs are removed where another node has the actor too, as for ${actor}.`);
      this.#hasDropped = true;
      // A node only removes a log that has begun to leave it.
      const journey = this.#options.journey();
      await this.ask('give', name, node.name, { after: 0, journey, seen: '' });
      return void (await this.ask('gone', name, node.name, { seen: journey }));
    }
    const silent = this.rosters.doubts(name.kind, heard).filter((doubt) => doubt.why === 'silent' && doubt.store);
    if (silent.length > 0) throw inDoubt(actor, silent, this.#options);
    await this.rosters.ask('where', name, node, { doubtsImport: false });
  }

  /**
   * A node has copied a log to a shared store after a transfer began, and the transfer has arrived nowhere. The log
   * becomes valid again where it is.
   */
  async #takeBack(name: ActorName, node: ActorHost, heard: readonly Heard[]): Promise<string | undefined> {
    const { ticket } = await this.rosters.ask('where', name, node, { isHome: true });
    // The request voids their tickets, so that the log cannot arrive late.
    const others = answering(heard).filter((other) => other !== node);
    const answers = await Promise.all(others.map((other) => this.rosters.ask('where', name, other)));
    if (ticket === undefined || answers.some(({ reason }) => reason === 'here' || reason === 'unknown'))
      return undefined;
    return (await this.ask('begin', name, node.name, { ticket })).reason === 'here' ? node.name : undefined;
  }

  /** A leftover copy from a move would bring the actor back after it is deleted. */
  async #removeCopies(name: ActorName, given: readonly Heard[], resident: Heard): Promise<void> {
    // Ask the resident again: if its answer was outdated, the copy that has begun to leave may be the only one.
    if (given.length === 0 || (await this.rosters.ask('where', name, resident.node)).reason !== 'here') return;
    await this.#remove(name, given);
  }

  async #remove(name: ActorName, copies: readonly Heard[]): Promise<void> {
    await Promise.all(copies.map(({ node, journey }) => this.ask('gone', name, node.name, { seen: journey })));
  }

  /** Tells the nodes to forget the outdated copies that no longer exist. */
  async #forgetCopies(name: ActorName, heard: readonly Heard[]): Promise<void> {
    const knowing = heard.filter(({ replaces = [] }) => replaces.length > 0);
    if (knowing.length > 0 && hasNoCopies(name.kind, heard, this.rosters.entries))
      await Promise.all(knowing.map(({ node, replaces = [] }) => this.#forget(name, node.name, replaces)));
  }

  /** `seen` keeps a node that does not know `removed` from removing its log. */
  async #forget(name: ActorName, node: string, removed: readonly string[]): Promise<void> {
    await this.ask('gone', name, node, { removed, seen: '' });
  }

  /** Removes outdated copies, which nobody might ask for. It places no log. */
  async #sweep(actors: readonly string[]): Promise<void> {
    for (const name of actors.map(nameOf)) {
      const outdated = outdatedOf(await this.#askAll(name));
      if (outdated.length === 0) continue;
      await this.#remove(name, outdated);
      await this.#forgetCopies(name, await this.#askAll(name));
    }
  }

  /** Creates the log on the actor's home, or moves it there. */
  async #place(
    name: ActorName,
    heard: readonly Heard[],
    holder: Heard | undefined,
    round: number,
  ): Promise<string | undefined> {
    const home = this.#homeOf(name);
    const answer = heard.find(({ node }) => node.name === home);
    const ticket = answer?.ticket;
    // The nodes have changed since they were asked.
    if (answer === undefined || (answer.store !== undefined && ticket === undefined)) return undefined;
    if (!(await this.#enrol(name, heard, answer, round))) return undefined;
    if (holder !== undefined && holder.node.name !== home) {
      if (!(await this.#move(name, holder, home, { ticket }))) return undefined;
      // A drain exchanges the rosters itself, once for many logs.
      if (holder.node.state !== 'draining') await this.rosters.exchange();
      return home;
    }
    const { reason, cause = 'it does not answer' } = await this.ask('begin', name, home, { ticket });
    if (reason === 'unknown')
      throw unavailable(`The log of actor ${name.kind}/${name.key} cannot begin on ${home}: ${cause}`);
    return reason === 'here' ? home : undefined;
  }

  /**
   * Adds the home to the roster, which other nodes must store before the home gets a log of the kind. False: some nodes
   * have only just learnt it. Their answers then do not count, because another search may have used their earlier
   * roster.
   */
  async #enrol({ kind }: ActorName, heard: readonly Heard[], home: Heard, round: number): Promise<boolean> {
    const { rosters } = this;
    rosters.enrol(home, kind);
    const failed = await rosters.spread(answering(heard));
    if (rosters.isGivenUp(home)) return true;
    const withStores = heard.filter(({ store, node }) => store && mayRun(node, kind));
    const isIgnorant = ({ roster = [] }: Heard): boolean =>
      Boolean(home.store) && !roster.some(({ store, kinds }) => store === home.store && kinds.includes(kind));
    for (const { node, cause = 'it does not answer' } of failed)
      if (
        (!rosters.knowsAllFor(kind) || node === home.node) &&
        withStores.some((each) => each.node === node && isIgnorant(each))
      )
        throw unavailable(`Node ${node.name} cannot store that ${home.node.name} holds logs of actors: ${cause}`);
    const told = withStores.filter(({ node }) => !failed.some((each) => each.node === node));
    // In a cluster that keeps changing, some node is always behind.
    return !told.some((each) => isIgnorant(each) || (round === 0 && !rosters.isCurrent(each)));
  }

  /** Moves a log to another node, part by part. False: another search has moved it, or is moving it. */
  async #move(name: ActorName, holder: Heard, to: string, { ticket, ifIdle }: MoveTerms): Promise<boolean> {
    const [from, seen] = [holder.node.name, holder.journey ?? ''];
    const journey = this.#options.journey();
    let after = 0;
    let departure: string | undefined;
    for (let part = 0; ; part += 1) {
      const given = await this.#options
        .ask('give', name, from, { after, journey, seen, ifIdle })
        .catch((cause: ClusterError): LogAnswer => {
          if (cause.code === 'deadline' && part === 0) throw busy(name, from, cause);
          return { reason: 'unknown' };
        });
      const { values, last = after, isLast = false, replaces } = given;
      const { reason, cause } = values
        ? await this.ask('take', name, to, { journey, part, values, isLast, ticket, from: holder.store, replaces })
        : given;
      if (reason === 'none' && part === 0) return false;
      if (reason !== 'here') {
        const text = `The log of actor ${name.kind}/${name.key} could not be moved from ${from} to ${to}`;
        throw unavailable(cause === undefined ? `${text}; try again.` : `${text}: ${cause}`);
      }
      [after, departure] = [last, given.departure];
      if (isLast) break;
    }
    const { reason } = await this.ask('gone', name, from, { seen: journey });
    const target = this.#options.nodes().find((node) => node.name === to);
    if (reason === 'none' && departure && target && isConnected(target)) await this.#forget(name, to, [departure]);
    return true;
  }

  #staying(): ActorHost[] {
    return this.#options.nodes().filter((node) => this.rosters.takesLogs(node));
  }

  #homeOf(name: ActorName): string {
    const staying = this.#staying();
    return homeOf(name, staying.some(({ jobs }) => hasKind(jobs, name.kind)) ? staying : this.#options.nodes());
  }

  /** Sends a command about a log. A node that does not answer counts as `unknown`. */
  ask(...asked: Parameters<AskAboutLog>): Promise<LogAnswer> {
    return this.#options.ask(...asked).catch(() => ({ reason: 'unknown' }));
  }
}

/** A node hands a log over only after its actor has ended. */
function busy({ kind, key }: ActorName, node: string, cause: ClusterError): ClusterError {
  const text = `The log of actor ${kind}/${key} has not left ${node} in time, probably because a message still runs there; try again.`;
  return new ClusterError('unavailable', text, { detail: 'log', cause });
}

/** The one of these nodes that runs the actor. Of several that share its log, all services choose the same. */
function residentOf(name: ActorName, holders: readonly Heard[]): Heard | undefined {
  const fit = holders.filter(({ node }) => node.state !== 'draining' && mayRun(node, name.kind));
  const home = fit[0]?.isShared && homeOf(name, answering(fit));
  return fit.find(({ node }) => node.name === home) ?? fit[0];
}

function isAway({ state, trouble }: ActorHost): boolean {
  return state === 'dialling' && trouble !== undefined;
}

function answering(heard: readonly Heard[]): ActorHost[] {
  return heard.flatMap(({ node, reason }) => (reason === 'unknown' ? [] : [node]));
}

function unavailable(text: string): ClusterError {
  return new ClusterError('unavailable', text, { detail: 'log' });
}
