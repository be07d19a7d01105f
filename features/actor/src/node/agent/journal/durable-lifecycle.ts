// The work of a node on its durable actors that needs no executor: opens their logs for activations, finds the actors
// that are due, and handles `delete`, `wake`, `read` and `list` for actors that are not running.

import type { Clock, Timer } from '@muster/rexi';
import { ClusterError, ValueCodec } from '@muster/rexi';
import type { ActorRole, ActorRules } from '@muster/worker/extension';
import type { ActorLogs } from './actor-logs.ts';
import { restored } from './actor-logs.ts';
import { EmptyLogSweeper } from './empty-log-sweeper.ts';
import type { Answers } from '../life/storage-change-guard.ts';
import { DueIndex, dueLog } from '../reminders/due-index.ts';
import type { JournalLoss } from './journal.ts';
import { Journal } from './journal.ts';
import { KeyLists } from './key-lists.ts';
import type { ActorDown } from '../../define/commands.ts';
import { wakes } from '../../define/actor-rules.ts';
import { DueNotifier } from '../reminders/due-notifier.ts';
import { Schedule } from '../reminders/schedule.ts';
import { withLog } from './whole-log.ts';

export interface DurableLifecycleOptions {
  readonly logs: ActorLogs;
  readonly clock: Clock;
  /** Milliseconds since the epoch. */
  readonly now: () => number;
  readonly isLive: (actor: string) => boolean;
  readonly runsHere?: (kind: string, key: string) => boolean;
  readonly note: (event: string, facts: Record<string, unknown>) => void;
}

/** An actor's log, opened for one activation. */
export interface OpenLog {
  readonly journal: Journal;
  /** Undefined: its kind has neither reminders nor expiry. */
  readonly schedule: Schedule | undefined;
}

/** The answer to the request `actors-due`. */
export interface DueActors {
  readonly due: { readonly kind: string; readonly key: string; readonly isLive: boolean; readonly hasSent?: true }[];
  /** Milliseconds until the next one, as far as that is known. */
  readonly nextIn: number;
}

export interface DueRequest {
  readonly standsBy?: boolean;
  /** For how long an empty answer is held back in case an actor becomes due. */
  readonly waitMs?: number;
}

/** A log that was opened for a command, without starting the actor. */
interface TemporaryOpen extends OpenLog {
  readonly expireMs: number | undefined;
  loss?: JournalLoss;
  timer?: Timer;
}

type Role = Pick<ActorRole, 'kind' | 'rules'>;

const codec = new ValueCodec();
/**
 * Milliseconds for which a node reports that logs have left it. Usually longer than a listing takes from one node to
 * the next.
 */
const recentMs = 600_000;
/** Milliseconds without a poll after which no service counts as connected. */
const servicesMs = 2_000;
/**
 * Milliseconds for which a `TemporaryOpen` log stays open for the next receipt. Otherwise a sender's log would be read
 * once for each of its receivers.
 */
const receiptMs = 10_000;

/**
 * Opens the logs of a node's durable actors for their activations. Also does the work that needs a log but no executor:
 * delete, expire, list.
 */
export class DurableLifecycle {
  readonly sweeper: EmptyLogSweeper;
  readonly answers: Answers = { snapshot: 0, log: 0 };
  readonly #options: DurableLifecycleOptions;
  readonly #indexes: Map<string, DueIndex> = new Map();
  readonly #lists: KeyLists;
  /** By kind: when a service last asked for due actors. */
  readonly #askedAt: Map<string, number> = new Map();
  readonly #temporaryOpens: Map<string, TemporaryOpen> = new Map();
  readonly #dueNotifier: DueNotifier;
  #gaveAt = -Infinity;

  constructor(options: DurableLifecycleOptions) {
    this.#options = options;
    this.sweeper = new EmptyLogSweeper(options);
    this.#dueNotifier = new DueNotifier(options);
    this.#lists = new KeyLists(options.clock);
  }

  /** Opens an actor's log. The caller must call `journal.begin`. @throws ClusterError, LogError */
  async open({ kind, rules }: Role, key: string, lost: (loss: JournalLoss) => void): Promise<OpenLog> {
    const { logs, now } = this.#options;
    const index = wakes(rules) ? await this.#index(kind) : undefined;
    const isOwn = !logs.isShared;
    if (isOwn) this.sweeper.used();
    const actor = `${kind}/${key}`;
    this.#closeTemporary(actor);
    const vanished = logs.vanished.watch(actor);
    const noted = (loss: JournalLoss): void => {
      if (loss.isVanished === true) vanished();
      lost(loss);
    };
    const endOfLog = async (): Promise<number> => withLog(await logs.store(), actor, (log) => log.end());
    // PostgreSQL answers this read in one statement with those that check the store. A new actor then needs no other.
    const [log, end] = await Promise.all([
      logs.of(actor),
      logs.joinsReads ? endOfLog().catch(() => undefined) : undefined,
    ]);
    const journal = new Journal({ log, node: logs.node, lost: noted, endOfLog, keepsLog: isOwn, isEmpty: end === 0 });
    const note = (event: string, facts: object): void => this.#options.note(event, { actor, ...facts });
    const [{ expireMs }, dueNotifier] = [rules, this.#dueNotifier];
    return {
      journal,
      schedule: index && new Schedule({ journal, index, dueNotifier, kind, key, expireMs, now, note }),
    };
  }

  /** Deletes the actor. Output waits for that. */
  erase(actor: string, { journal, schedule }: OpenLog): void {
    if (journal.isErased) return;
    const warning = journal.hasLog ? this.#options.logs.willDelete(actor) : undefined;
    if (warning !== undefined) journal.waitFor(warning);
    journal.erase();
    schedule?.forget();
    this.sweeper.suspect(actor);
  }

  /**
   * Handles the commands `delete` and `wake` for an actor that is not running. Its code does not run, so it need not be
   * able to start.
   */
  tend(role: ActorRole, key: string, args: Uint8Array): Promise<ActorDown> {
    const actor = `${role.kind}/${key}`;
    return this.#withOpenLog(role, key, async (log) => {
      const { journal, schedule } = log;
      // A deletion needs the outbox, which built-in kinds do not use.
      if (role.order !== 'delete' || role.rules.isOwn !== true) while ((await journal.page()).length > 0);
      if (role.order === 'delete') {
        this.erase(actor, log);
        return journal.saved().then(() => ({ reason: 'deleted' }));
      }
      return schedule?.wake(args, () => this.erase(actor, log)) ?? { reason: 'none' };
    });
  }

  /**
   * Whether this poll may get actors of the kind. The node's runner leaves a kind to services while they ask for it,
   * since requests of `onReminder` may need their shards and options.
   */
  #isForThisPoll(kind: string, standsBy: boolean): boolean {
    const now = this.#options.clock.now();
    if (!standsBy || !this.#askedAt.has(kind)) this.#askedAt.set(kind, now);
    return !standsBy || now - (this.#askedAt.get(kind) ?? now) >= servicesMs;
  }

  /** At most `max` actors of these kinds that a coordinator should wake. */
  async due(
    all: readonly string[],
    max: number,
    { standsBy = false, waitMs = 0 }: DueRequest = {},
  ): Promise<DueActors> {
    const kinds = all.filter((kind) => this.#isForThisPoll(kind, standsBy));
    const { now } = this.#options;
    const until = now() + waitMs;
    const first = await this.#dueNow(kinds, max, waitMs > 0);
    if (first.due.length > 0 || waitMs === 0) return first;
    await this.#dueNotifier.wait(kinds, Math.min(until, now() + first.nextIn));
    return { due: kinds.flatMap((kind) => this.#senders(kind, Math.ceil(max / kinds.length))), nextIn: 0 };
  }

  /** The actors that have just sent messages. They have reported that directly, so the index is not read. */
  #senders(kind: string, max: number): DueActors['due'] {
    const { now, isLive } = this.#options;
    return this.#dueNotifier.takeSenders(kind, max).map((key) => {
      this.#indexes.get(kind)?.putOff(key, now());
      return { kind, key, isLive: isLive(`${kind}/${key}`), hasSent: true };
    });
  }

  async #dueNow(kinds: readonly string[], max: number, takesSenders: boolean): Promise<DueActors> {
    const { now, isLive } = this.#options;
    const due: DueActors['due'] = [];
    let nextAt = Infinity;
    for (const [n, kind] of kinds.entries()) {
      const index = await this.#index(kind);
      // Senders get half of the capacity, so that a steady flow of messages holds up no reminder.
      if (takesSenders) due.push(...this.#senders(kind, Math.ceil((max - due.length) / (kinds.length - n) / 2)));
      this.#dueNotifier.read(kind);
      await index.refresh();
      const isOwn = (key: string): boolean => this.#options.runsHere?.(kind, key) !== false;
      // Each kind gets its share.
      for (const key of index.take(now(), Math.ceil((max - due.length) / (kinds.length - n)), isOwn))
        if (await this.#isHere(kind, key, index)) due.push({ kind, key, isLive: isLive(`${kind}/${key}`) });
      nextAt = Math.min(nextAt, index.nextAt);
      // The next request tries again.
      index.shorten().catch(() => undefined);
    }
    return { due, nextIn: Math.max(0, nextAt - now()) };
  }

  /** The keys of the actors of a kind that the index has, among them all with failed messages. @throws LogError */
  async scheduled(kind: string): Promise<string[]> {
    const index = await this.#index(kind);
    await index.refresh();
    return index.keys;
  }

  /** Called for each command about a log. */
  notice(order: string, actor: string): void {
    if (order === 'begin' || order === 'take' || order === 'gone') this.sweeper.suspect(actor);
    if (order !== 'where') this.#closeTemporary(actor);
    if (order === 'give') this.#gaveAt = this.#options.clock.now();
  }

  /** Answers the command `read`. */
  async read(actor: string, args: Uint8Array): Promise<ActorDown> {
    const { after = 0 } = Object(args.length === 0 ? undefined : codec.unpack(args)) as { readonly after?: number };
    return { reason: 'here', ...(await (await this.#options.logs.given()).part(actor, after)) };
  }

  /** Answers the command `list`. A node may have logs of a kind that its jobs lack: then there are no `rules`. */
  async list(kind: string, rules: ActorRules | undefined, args: Uint8Array): Promise<ActorDown> {
    const { logs, clock } = this.#options;
    const { isShared } = logs;
    if (rules?.durable === false) throw notDurable(kind, 'listed');
    if (rules === undefined && (logs.isUnused || isShared)) return { reason: 'none' };
    const store = await logs.store();
    if (logs.roster.isRestored) throw restored(logs.node);
    if (logs.isGivenUp) return { reason: 'none' };
    const cursor = args.length === 0 ? undefined : codec.unpack(args);
    const page = await this.#lists.page(store, kind, cursor as never);
    return { reason: 'keys', ...page, ...{ isShared, hasGiven: clock.now() - this.#gaveAt < recentMs } };
  }

  async #withOpenLog<T>(role: Role, key: string, work: (log: OpenLog) => Promise<T>): Promise<T> {
    const [actor, { expireMs }] = [`${role.kind}/${key}`, role.rules];
    // This finds out whether another node has taken the log.
    await this.#temporaryOpens
      .get(actor)
      ?.journal.saved()
      .catch(() => this.#closeTemporary(actor));
    if (this.#temporaryOpens.get(actor)?.expireMs !== expireMs) this.#closeTemporary(actor);
    const earlier = this.#takeTemporary(actor);
    const opened: TemporaryOpen = earlier ?? {
      expireMs,
      ...(await this.open(role, key, (loss) => void (opened.loss = loss))),
    };
    const { journal } = opened;
    try {
      if (earlier === undefined) await journal.begin();
      const result = await work(opened);
      if (journal.pendingWork.outbox.size > 0 && !journal.isErased) this.#temporaryOpens.set(actor, opened);
      return result;
    } catch (cause) {
      if (opened.loss === undefined) throw cause;
      const text = `The log of actor ${actor} was lost meanwhile: ${opened.loss.cause}. Try again.`;
      throw new ClusterError('unavailable', text, { detail: 'log', cause });
    } finally {
      if (this.#temporaryOpens.has(actor))
        opened.timer = this.#options.clock.after(receiptMs, () => this.#closeTemporary(actor));
      else await journal.close();
      this.sweeper.ended(actor);
    }
  }

  #takeTemporary(actor: string): TemporaryOpen | undefined {
    const opened = this.#temporaryOpens.get(actor);
    opened?.timer?.cancel();
    this.#temporaryOpens.delete(actor);
    return opened;
  }

  #closeTemporary(actor: string): void {
    void this.#takeTemporary(actor)
      ?.journal.close()
      .catch(() => undefined);
  }

  /**
   * Whether a due actor's log is on this node. In the node's own store, drops the marks of a log that has left, since
   * no activation here would.
   */
  async #isHere(kind: string, key: string, index: DueIndex): Promise<boolean> {
    const { logs, isLive } = this.#options;
    const [actor, own] = [`${kind}/${key}`, await logs.own()];
    if (own === undefined || isLive(actor)) return true;
    if (logs.locks.has(actor) || logs.isGivenUp || logs.roster.isRestored) return false;
    return logs.locks.take(actor, async () => {
      if ((await own.holding(actor)) !== 'none') return true;
      if (!(await own.hasPartOf(actor))) await index.mark(key, Infinity, index.idsOf(key));
      return false;
    });
  }

  async #index(kind: string): Promise<DueIndex> {
    const { logs } = this.#options;
    if (!this.#indexes.has(kind)) {
      const store = await logs.store();
      if (!this.#indexes.has(kind)) this.#indexes.set(kind, new DueIndex(store.open(dueLog(kind)), logs.node));
    }
    return this.#indexes.get(kind) as DueIndex;
  }
}

export function notDurable(kind: string, what: string): ClusterError {
  return new ClusterError('bad_options', `Only durable actors can be ${what}, and the kind "${kind}" is not durable.`);
}
