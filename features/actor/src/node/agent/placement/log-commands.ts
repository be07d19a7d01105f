import { ClusterError, pause } from '@muster/base';
import type { Clock } from '@muster/rexi';
import { digestOfRoster, isRoster, ValueCodec } from '@muster/rexi';
import type { JobView, LogOrder, SessionView } from '@muster/worker/extension';
import type { ActorLogs } from '../journal/actor-logs.ts';
import { restored } from '../journal/actor-logs.ts';
import { LogTransferOwners } from './log-transfer-owners.ts';
import type { LogHandover, LogPart } from './log-handover.ts';
import { RosterGate } from './roster-gate.ts';
import { BoundedMap } from '../bounded-map.ts';

// Handles the commands with which coordinators find, create and move the logs of a node's durable actors.
// The coordinator's `LogLocator` sends them, and contract/actor-order.ts explains them.
//
//   LogCommands.perform   carries out one command
//   LogHandover           knows whether a log is here, is leaving or has left
//   LogTransferOwners     lets one coordinator at a time move a log
//   StoredRoster          lists the nodes that hold logs
//   RosterGate            holds messages back until their coordinator has brought the roster

export interface LogCommandsOptions {
  readonly logs: ActorLogs;
  readonly clock: Clock;
  readonly sessions: () => readonly SessionView[];
  /** Ends the actor if it lives here; resolves when nothing of it is left. */
  readonly end: (actor: string) => Promise<void>;
  /** Whether a message to the actor runs or waits. */
  readonly isBusy: (actor: string) => boolean;
  /** Called for each command about a log. */
  readonly notice: (order: string, actor: string) => void;
  /** Ends all durable actors. */
  readonly endAll: () => void;
  /** The durable kinds among the jobs of the node. */
  readonly kinds: () => ReadonlySet<string>;
}

/** The arguments of all commands; PROTOCOL.md says which command has which. */
interface Args extends Partial<LogPart> {
  readonly isHome?: boolean;
  readonly ticket?: number;
  readonly seen?: string;
  readonly from?: string;
  readonly removed?: readonly string[];
  readonly joins?: boolean;
  readonly digest?: string;
  readonly roster?: unknown;
  readonly introduces?: boolean;
  readonly leave?: boolean;
  readonly accept?: boolean;
  readonly listed?: string;
  readonly after?: unknown;
  readonly address?: string;
  readonly ifIdle?: boolean;
  readonly step?: 'expect' | 'give' | 'take' | 'gone' | 'drop';
  /** For the command `where`: an imported log stays in doubt. */
  readonly doubtsImport?: boolean;
  readonly logs?: readonly (Args & { readonly actor: string })[];
}

interface Answer {
  readonly reason: string;
  readonly [field: string]: unknown;
}

const codec = new ValueCodec();
/**
 * Milliseconds without a request after which a draining node ends, unless it waits for a coordinator that will say when
 * it is done.
 */
const quietMs = 1_000;
/** Milliseconds for which a node says that a log has just left it: longer than a coordinator waits for all answers. */
const recentMs = 10_000;
/** Names in one answer. */
const maxNames = 1_000;
/** Bytes of a log that moves in a batch. */
const maxBatchedBytes = 32 * 1024;
/** Names in the warning about logs that stay. */
const maxNamed = 20;

/** Handles the commands with which coordinators find, create and move the logs of this node. */
export class LogCommands {
  readonly rosterGate: RosterGate;
  readonly #options: LogCommandsOptions;
  /** Actors that a coordinator means to begin here. A ticket is void once anybody means to begin the actor elsewhere. */
  readonly #tickets: BoundedMap<number> = new BoundedMap();
  #lastTicket = 0;
  readonly #goneAt: BoundedMap<number> = new BoundedMap();
  readonly #transferOwners: LogTransferOwners;
  /** When a coordinator last sent such a command. */
  #askedAt = -Infinity;
  /** The number of commands that are checking whether the node has no logs. It takes none meanwhile. */
  #leaving = 0;
  /** Sessions whose coordinator has moved all logs that it can. */
  readonly #finished: WeakSet<SessionView> = new WeakSet();

  constructor(options: LogCommandsOptions) {
    const { clock, logs, kinds, sessions } = (this.#options = options);
    this.#transferOwners = new LogTransferOwners(clock, sessions);
    this.rosterGate = new RosterGate(clock, () => logs.lasts && !logs.isUnused && kinds().size > 0);
  }

  /** Carries out one command. Answers `unknown` if the store cannot be used. */
  async perform(order: LogOrder, kind: string, key: string, { task, session }: JobView): Promise<Answer> {
    try {
      const args = ((task.args.length === 0 ? undefined : codec.unpack(task.args)) ?? {}) as Args;
      if (order === 'held') this.#finished.delete(session);
      if (order === 'roster' && args.leave === true) this.#finish(session);
      if (order === 'roster') return await this.#roster(session, args);
      if (order === 'batch') return await this.#batch(session, args);
      this.#options.notice(order, `${kind}/${key}`);
      return await this.#perform(order, kind, `${kind}/${key}`, args, session);
    } catch (error) {
      return { reason: 'unknown', cause: error instanceof ClusterError ? error.text : String(error) };
    }
  }

  /**
   * Runs one step of a move for many logs, which share their disk writes. A log that fails is answered `unknown`, and
   * moves alone later.
   */
  async #batch(session: SessionView, { logs: all = [], ...common }: Args): Promise<Answer> {
    const { logs, clock } = this.#options;
    const given = await logs.given();
    if (logs.isGivenUp || logs.roster.isRestored !== (common.step === 'drop')) return { reason: 'none' };
    this.#askedAt = clock.now();
    const answers = all.map(({ actor, ...own }) =>
      logs.locks
        .take(actor, () => this.#step(actor, given, { ...common, ...own }, session))
        .catch(() => ({ reason: 'unknown' })),
    );
    return { reason: 'batch', answers: await Promise.all(answers) };
  }

  async #step(actor: string, given: LogHandover, args: Args, session: SessionView): Promise<Answer> {
    const { logs, end, isBusy, notice } = this.#options;
    const { step = '', journey = '', removed } = args;
    const none = { reason: 'none' };
    if (step === 'expect') return { ...none, ticket: this.#ticketFor(actor, true) };
    if (step === 'drop') return given.drop(actor).then(() => none);
    if (removed !== undefined) return given.forget(actor, removed).then(() => none);
    if (step !== 'gone') notice(step, actor);
    if (step === 'take') return this.#receive(step, actor.slice(0, actor.indexOf('/')), actor, args);
    if (step === 'gone') return this.#handOver(step, actor, given, args, session);
    if (step !== 'give' || logs.isShared || isBusy(actor)) return none;
    await end(actor);
    const whole = await given.giveWhole(actor, journey, maxBatchedBytes);
    if (whole === undefined) return none;
    this.#transferOwners.gives(actor, session);
    logs.roster.noteMove();
    return { reason: 'here', ...whole };
  }

  #ticketFor(actor: string, isHome: boolean): number | undefined {
    const ticket = isHome ? (this.#tickets.get(actor) ?? (this.#lastTicket += 1)) : undefined;
    this.#tickets.set(actor, ticket);
    return ticket;
  }

  async #perform(order: LogOrder, kind: string, actor: string, args: Args, session: SessionView): Promise<Answer> {
    const { logs, end, clock, kinds } = this.#options;
    // Do not open a store for a kind that the node never had.
    if ((logs.isUnused || logs.isShared) && !kinds().has(kind)) return { reason: 'none', ...this.#facts(args) };
    const given = await logs.given();
    if (logs.roster.isRestored && args.accept !== true)
      return { reason: 'unknown', cause: restored(logs.node).text, ...this.#facts(args) };
    const { removed } = args;
    if (order === 'gone' && removed !== undefined)
      return logs.locks.take(actor, () => given.forget(actor, removed)).then(() => ({ reason: 'none' }));
    if (
      logs.isShared &&
      order !== 'take' &&
      (args.digest ?? args.ticket ?? (order === 'gone' ? args.seen : undefined)) === undefined
    )
      // A log in a shared store need not be handed over.
      return { reason: order === 'where' || order === 'begin' ? 'here' : 'none' };
    if (order !== 'where') this.#askedAt = clock.now();
    if (order === 'keys') return { reason: 'keys', keys: logs.isGivenUp ? [] : given.keys(kind) };
    if (order === 'held') return { reason: 'keys', ...pageOf(logs.isGivenUp ? [] : given.actors(), args.after) };
    // A handler may take long, and requests about the log should not wait for it.
    if (order === 'give' && args.ifIdle !== true) await end(actor);
    if (order === 'give' && !args.after) await this.#transferOwners.waitFor(actor, session);
    return logs.locks.take(actor, async () => {
      if (order === 'where') return this.#where(actor, args);
      if (args.ifIdle === true && this.#options.isBusy(actor)) return { reason: 'none' };
      if (logs.isGivenUp) throw givenUp(logs.node);
      return order === 'give' || order === 'gone'
        ? this.#handOver(order, actor, given, args, session)
        : this.#receive(order, kind, actor, args);
    });
  }

  async #where(actor: string, args: Args): Promise<Answer> {
    const { logs, clock } = this.#options;
    const reason = await logs.holding(actor);
    const ticket = this.#ticketFor(actor, args.isHome === true);
    const hasLeft = clock.now() - (this.#goneAt.get(actor) ?? -Infinity) < recentMs;
    const given = await logs.given();
    if (args.doubtsImport !== true) await given.confirm(actor);
    const leaves = reason === 'given' && {
      journey: await given.journeyOf(actor),
      departure: await given.departureOf(actor),
    };
    const replaces = await given.replacedBy(actor);
    return {
      reason,
      ...leaves,
      ...(reason === 'here' && (await given.isImported(actor)) && { isImported: true }),
      ...(replaces.length > 0 && { replaces }),
      ...this.#facts(args),
      ...(ticket !== undefined && { ticket }),
      ...(hasLeft && { hasLeft }),
    };
  }

  async #handOver(
    order: 'give' | 'gone',
    actor: string,
    given: LogHandover,
    { after = 0, journey, seen }: Args,
    session: SessionView,
  ): Promise<Answer> {
    const { end, clock } = this.#options;
    if (order === 'gone') {
      await given.gone(actor, seen);
      this.#goneAt.set(actor, clock.now());
      const reason = await given.holding(actor);
      if (reason !== 'given') this.#transferOwners.end(actor);
      return { reason };
    }
    await end(actor);
    if ((await given.holding(actor)) === 'none' || this.#transferOwners.isTaken(actor, session))
      return { reason: 'none' };
    const current = await given.journeyOf(actor);
    // Of two coordinators that would carry it to different nodes, only one gets it.
    if (journey !== undefined && journey !== current) {
      if (after !== 0 || seen !== current) return { reason: 'none' };
      await given.depart(actor, journey);
    }
    this.#transferOwners.gives(actor, session);
    this.#options.logs.roster.noteMove();
    const part = await given.give(actor, Number(after));
    const departure = await given.departureOf(actor);
    const replaces = [...(await given.replacedBy(actor)), departure].filter(Boolean);
    return { reason: 'here', ...part, departure, replaces };
  }

  async #receive(order: LogOrder, kind: string, actor: string, args: Args): Promise<Answer> {
    const { logs } = this.#options;
    const { roster } = logs;
    const isEnrolled = roster.id === '' || roster.own?.kinds.includes(kind) === true;
    const isValid = isEnrolled && args.ticket === this.#tickets.get(actor);
    if (this.#leaving > 0 || (args.ticket !== undefined && !isValid)) return { reason: 'none' };
    const isOwn = args.from && roster.id ? args.from === roster.id : undefined;
    if (order !== 'take') await logs.begin(actor);
    else if (!(await (await logs.receiving(actor)).take(actor, args as LogPart, isOwn))) return { reason: 'none' };
    this.#transferOwners.end(actor);
    if (order === 'take') roster.noteMove();
    if (order !== 'take' || args.isLast === true) this.#tickets.set(actor, undefined);
    return { reason: 'here' };
  }

  async #roster(session: SessionView, args: Args): Promise<Answer> {
    const { logs, endAll, kinds } = this.#options;
    if (args.joins === true) this.rosterGate.begin(session);
    const accepted = args.accept === true && !logs.isUnused ? await logs.accept() : undefined;
    if (accepted === 'store') endAll();
    const keeps = !logs.isUnused || (kinds().size > 0 && args.roster !== undefined);
    try {
      if (keeps) await logs.own();
      if (keeps && isRoster(args.roster)) await logs.learn(args.roster, kinds());
      await logs.roster.update(typeof args.address === 'string' ? args.address : undefined);
      if (logs.roster.isRestored) endAll();
      if (logs.isGivenUp) await (endAll(), logs.forget());
    } finally {
      if (args.introduces === true) this.rosterGate.end(session);
    }
    if (logs.isGivenUp && args.accept === true) throw givenUp(logs.node);
    if (args.leave === true) await this.#leave();
    if (args.listed !== undefined && kinds().has(args.listed)) await logs.expectAll(args.listed);
    const waits = !this.rosterGate.isOver(session);
    const departed =
      args.joins === true && logs.roster.own?.state === 'holds' && (await (await logs.own())?.departed());
    return {
      reason: accepted ? 'accepted' : 'roster',
      ...this.#facts(args),
      ...(waits && { waits }),
      ...(departed && departed.length > 0 && { keys: departed.slice(0, maxNames) }),
    };
  }

  /** Notes that a coordinator has finished moving logs. Restarts `quietMs`, so that the answer can be sent. */
  #finish(session: SessionView): void {
    this.#finished.add(session);
    this.#askedAt = this.#options.clock.now();
  }

  /** Whether a connected coordinator will still move logs. It may be busy for a long time, or wait for another node. */
  #isAwaiting(): boolean {
    return this.#movers().some((session) => !this.#finished.has(session));
  }

  /** The sessions whose coordinators move logs away, and say when they are done. */
  #movers(): SessionView[] {
    const { sessions, kinds } = this.#options;
    // A coordinator asks nothing of a node without actors.
    if (kinds().size === 0) return [];
    return sessions().filter((session) => session.lostBy === undefined);
  }

  /**
   * Whether this node's absence would keep other nodes from starting new actors. That includes a node that the roster
   * does not name.
   */
  #isMissed(): boolean {
    const { id, own, entries, isRestored } = this.#options.logs.roster;
    return id !== '' && entries.length > 0 && !isRestored && (own?.state ?? 'holds') === 'holds';
  }

  /** If the node has no logs, its roster says so from now on. */
  async #leave(): Promise<void> {
    const { logs } = this.#options;
    if (!this.#isMissed()) return;
    this.#leaving += 1;
    try {
      await logs.locks.idle();
      if (await (await logs.given()).isEmpty()) await logs.roster.become('drained').then(() => logs.forget());
    } finally {
      this.#leaving -= 1;
    }
  }

  /** The node's report about its store, with its roster unless the coordinator has the same. */
  #facts({ digest }: Args): object {
    const { roster, isShared } = this.#options.logs;
    const isSame = digest === digestOfRoster(roster.entries);
    const { isRestored } = roster;
    return {
      store: roster.id,
      ...(isShared && { isShared }),
      ...(isRestored && { isRestored }),
      ...(!isSame && { roster: roster.entries }),
    };
  }

  /** The node drains: waits while coordinators take its logs away, and until one has heard that none is left. `quiet`: its jobs have ended. */
  async givenAway(deadline: AbortSignal, quiet?: Promise<void>): Promise<void> {
    const { logs, clock } = this.#options;
    const own = logs.isUnused ? undefined : await logs.own().catch(() => undefined);
    if (own === undefined || logs.isGivenUp) return;
    const holds = (): boolean =>
      logs.lasts
        ? Boolean(logs.roster.own?.kinds.length) || (this.#isMissed() && this.#isAwaiting())
        : own.actors().length > 0;
    // While the node still runs jobs, another node may come up and take its logs.
    let hasJobs = quiet !== undefined;
    void quiet?.then(() => (hasJobs = false));
    this.#askedAt = clock.now();
    // A quick coordinator has finished already.
    const isExpected = this.#movers().length > 0;
    const goesOn = (): boolean =>
      !deadline.aborted && (hasJobs || this.#isAwaiting() || clock.now() - this.#askedAt <= quietMs);
    // The last pause lets the answer leave.
    for (let waits = holds(); waits && goesOn(); await pause(quietMs / 10, { clock, signal: deadline }))
      waits = holds();
    const left = own.actors();
    await this.#leave().catch(() => undefined);
    if (!isExpected || left.length === 0) return;
    const more = left.length > maxNamed ? ', and more, which "muster actors list --logs" shows' : '';
    const text = `The logs of ${left.length} durable actors stay on this node: ${left.slice(0, maxNamed).join(', ')}${more}. Keep its data.`;
    throw new ClusterError('unavailable', text);
  }
}

/** The next names of actors, of all kinds. */
function pageOf(names: readonly string[], after: unknown): object {
  const rest = names.filter((name) => typeof after !== 'string' || name > after).sort();
  return { keys: rest.slice(0, maxNames), isLast: rest.length <= maxNames };
}

function givenUp(node: string): ClusterError {
  const text =
    `The durable actors of node ${node} were given up, and may have begun anew elsewhere, so its logs no longer count. ` +
    'Stop the node, move the directory of its logs away, and start it again.';
  return new ClusterError('unavailable', text, { detail: 'log' });
}
