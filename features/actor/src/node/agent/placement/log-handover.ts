// Reads and writes the logs of durable actors that move between stores. Small marker logs beside each log (`/leaving`,
// `/arriving`, `/replaces`, `/imported`) record how far a move has come, so that it survives a crash.
//
// The sender calls `depart`, `give` and `gone`. The receiver calls `take`. `holding` says whether a log is valid here.

import { ClusterError } from '@muster/base';
import type { Log, LogStore } from '@muster/log';
import { LogError } from '@muster/log';
import { DueIndex, dueLog } from '../reminders/due-index.ts';
import { entryKinds, lifeEntry, packEntry, pieceBytes } from '../journal/journal-entry.ts';
import { newestOf, withLog } from '../journal/whole-log.ts';

/** A node's relation to a log: it has it, it has begun to hand it over, or it has none. */
export type Holding = 'here' | 'given' | 'none';

/** A part of a log on its way to another node. */
export interface LogPart {
  /** The id of the transfer, the same for all its parts. Of two concurrent transfers, the newer one continues. */
  readonly journey: string;
  /** Parts of a journey are counted from 0. */
  readonly part: number;
  readonly values: readonly Uint8Array[];
  readonly isLast: boolean;
  /** The departures of the copies that are outdated once it has arrived. */
  readonly replaces?: readonly string[] | undefined;
  /** It is a copy that had begun to leave on this journey, and counts as given here too. */
  readonly leftOn?: string | undefined;
  /** All journeys on which that copy has begun to leave. */
  readonly tried?: readonly string[] | undefined;
}

/** The marker logs of a move. Their last entry names the journey. No kind has such a name. */
const leaving = (actor: string): string => `/leaving/${actor}`;
const arriving = (actor: string): string => `/arriving/${actor}`;
/** Its last entry lists the departures of older copies that other nodes may still have. It outlasts a deletion of the actor. */
const replacing = (actor: string): string => `/replaces/${actor}`;
/** Its last entry is the end that an import has given the log. */
const imported = (actor: string): string => `/imported/${actor}`;
/** The journey of a coordinator that does not tell the giving node its name. */
const nameless = 'leaving';
/** With the node's name, the journey on which a node brings its own logs to a new store. No ticket orders it among the others. */
export const broughtBy = 'brought-by:';

/** Entries in one append of an import. */
const maxEntries = 10_000;

function* appendsOf(entries: Iterable<Uint8Array>): Generator<Uint8Array[]> {
  const values: Uint8Array[] = [];
  let bytes = 0;
  for (const entry of entries) {
    bytes += entry.length;
    if (values.push(entry) < maxEntries && bytes < pieceBytes) continue;
    yield values.splice(0);
    bytes = 0;
  }
  if (values.length > 0) yield values;
}

/**
 * Hands the logs in a node's own store to other nodes, as in a drain, and receives theirs. A log counts as here once it
 * has arrived whole, and stops counting once it has begun to leave. So two nodes never both say that they have it.
 *
 * Each transfer has an id, its `journey`. A node that is killed in a transfer keeps its copy. The copy is identified by
 * its `departure`: the first journey on which it began to leave. The log carries that departure along until the copy is
 * removed.
 */
export class LogHandover {
  readonly #store: LogStore & { names?(): string[]; has?(name: string): boolean };
  readonly #node: string;

  constructor(store: LogStore, node: string) {
    this.#store = store;
    this.#node = node;
  }

  async holding(actor: string): Promise<Holding> {
    if (!(await this.#has(actor)) || (await this.isHalf(actor))) return 'none';
    return (await this.#has(leaving(actor))) ? 'given' : 'here';
  }

  /** The names of the actors that have a log here, or a part of one. */
  actors(): string[] {
    return (this.#store.names?.() ?? []).filter((name) => name.indexOf('/') > 0);
  }

  /** The names of the actors whose logs have begun to leave. */
  async departed(): Promise<string[]> {
    return ((await this.#store.list?.(leaving(''))) ?? []).map((name) => name.slice(leaving('').length));
  }

  /** Whether the store certainly has no log that counts. */
  async isEmpty(): Promise<boolean> {
    for (const actor of this.actors()) if ((await this.holding(actor)) !== 'none') return false;
    return this.#store.names !== undefined;
  }

  /** Whether any entry of the log is here, also while it arrives. */
  async hasPartOf(actor: string): Promise<boolean> {
    return this.#has(actor);
  }

  /** Whether the log has begun to arrive, and is not whole. */
  async isHalf(actor: string): Promise<boolean> {
    return this.#has(arriving(actor));
  }

  /** Whether the log is as an import has written it. Another node may have a newer one. */
  async isImported(actor: string): Promise<boolean> {
    const end = this.#store.names && (await this.#newest(imported(actor)));
    return end !== undefined && Number(end) === (await withLog(this.#store, actor, (log) => log.end()));
  }

  /** From now on, an imported log counts like any other. */
  async confirm(actor: string): Promise<void> {
    if (await this.isImported(actor)) await this.#store.remove(imported(actor));
  }

  /** Keys of the actors of a kind. */
  keys(kind: string): string[] {
    return this.actors().flatMap((name) => (name.startsWith(`${kind}/`) ? [name.slice(kind.length + 1)] : []));
  }

  /**
   * Makes the log valid here: takes back a log that has begun to leave, or else replaces a missing or partial log with
   * a new one.
   */
  async begin(actor: string): Promise<void> {
    const holding = await this.holding(actor);
    if (holding === 'given') await this.#store.remove(leaving(actor));
    if (holding !== 'none') return;
    await this.#clear(actor);
    await this.#append(actor, [lifeEntry(this.#node)]);
  }

  /** The journey on which the log has begun to leave. Empty: it has not. */
  async journeyOf(actor: string): Promise<string> {
    return (await this.#newest(leaving(actor))) ?? '';
  }

  journeysOf(actor: string): Promise<string[]> {
    return this.#textsOf(leaving(actor));
  }

  /** Empty: the log has not begun to leave, or on a journey without a name. */
  async departureOf(actor: string): Promise<string> {
    const [first = ''] = await this.#textsOf(leaving(actor));
    return first === nameless ? '' : first;
  }

  /** The departures of the copies on other nodes that this log has replaced. */
  async replacedBy(actor: string): Promise<string[]> {
    const text = await this.#newest(replacing(actor));
    return text === undefined || (await this.isHalf(actor)) ? [] : (JSON.parse(text) as string[]);
  }

  /** Forgets these replaced copies, which have been removed. */
  async forget(actor: string, departures: readonly string[]): Promise<void> {
    const all = await this.replacedBy(actor);
    const rest = all.filter((departure) => !departures.includes(departure));
    if (rest.length === all.length) return;
    await (rest.length > 0 ? this.#noteReplaced(actor, rest) : this.#store.remove(replacing(actor)));
  }

  /** Marks the log as leaving on this journey. */
  depart(actor: string, journey: string): Promise<void> {
    return this.#append(leaving(actor), [Buffer.from(journey)]);
  }

  /** Entries after a position, and the position of the last of them. The log is given from now on. */
  async give(actor: string, after: number): Promise<{ values: Uint8Array[]; last: number; isLast: boolean }> {
    if ((await this.holding(actor)) === 'here') await this.depart(actor, nameless);
    return this.part(actor, after);
  }

  /** Gives a log in one part. Undefined, and nothing changes: it is not here, needs a search after its import, or has more than `maxBytes`. */
  async giveWhole(
    actor: string,
    journey: string,
    maxBytes: number,
  ): Promise<Pick<LogPart, 'values' | 'replaces'> | undefined> {
    if ((await this.holding(actor)) !== 'here' || (await this.isImported(actor))) return undefined;
    const { values, isLast } = await this.part(actor, 0, maxBytes);
    if (!isLast || values.reduce((sum, { length }) => sum + length, 0) > maxBytes) return undefined;
    await this.depart(actor, journey);
    return { values, replaces: [...(await this.replacedBy(actor)), journey] };
  }

  /** Reads the entries after a position, without marking the log as given. */
  async part(
    actor: string,
    after: number,
    maxBytes: number = 2 * pieceBytes,
  ): Promise<{ values: Uint8Array[]; last: number; isLast: boolean }> {
    const log = this.#store.open(actor);
    try {
      const end = await log.end();
      const values: Uint8Array[] = [];
      let last = after;
      let bytes = 0;
      for await (const { position, value } of log.read(after === 0 ? {} : { after })) {
        // Positions restart at the receiver, so an entry must say that the log was trimmed.
        if (after === 0 && values.length === 0 && position > 1) values.push(packEntry(entryKinds.trimmed));
        values.push(value);
        last = position;
        if ((bytes += value.length) >= maxBytes) break;
      }
      return { values, last, isLast: last >= end };
    } finally {
      await log.close();
    }
  }

  /**
   * Appends a part of an arriving log. False: the log is here already, or another journey has begun. `isOwn`: whether
   * it comes from this store, if that is known.
   */
  async take(actor: string, piece: LogPart, isOwn?: boolean): Promise<boolean> {
    const { journey, part, values, isLast, replaces = [], leftOn } = piece;
    const holding = await this.holding(actor);
    if (holding === 'here') return false;
    if (holding === 'given') {
      // Nodes may share a directory. Then this is no outdated copy, but the log itself, which has nowhere to go.
      const left = await this.journeyOf(actor);
      if (left === journey) await this.#store.remove(leaving(actor));
      if (left === journey || left === '' || (isOwn ?? left === nameless)) return false;
    }
    // The mark comes first: without any, an old copy or half a log would count as here.
    if (!(await this.#markArrival(actor, piece))) return false;
    if (part === 0) await this.drop(actor);
    if (values.some(([kind]) => kind === entryKinds.pendingWork)) await this.#markDue(actor);
    await this.#append(actor, values);
    if (isLast && replaces.length > 0) await this.#noteReplaced(actor, replaces);
    if (isLast && leftOn !== undefined) await this.depart(actor, leftOn || nameless);
    if (isLast) await this.#store.remove(arriving(actor));
    return true;
  }

  /** In a shared store, the mark also keeps two nodes from writing one log. False: a better copy is here, or on its way. */
  async #markArrival(actor: string, { journey, part, leftOn, tried = [] }: LogPart): Promise<boolean> {
    // A large log leaves thousands of marks, so only the last one is read.
    const { position: marks = 0, value } = (await withLog(this.#store, arriving(actor), newestOf)) ?? {};
    const mark = value && String(value);
    if (part > 0 && mark !== `${journey} ${part - 1}`) return false;
    const other = mark?.replace(/ \d+$/, '') ?? journey;
    if (other !== journey && other.startsWith(broughtBy)) {
      const text = `Node ${other.slice(broughtBy.length)} has begun to bring the log of actor ${actor} to this store, and must finish first.`;
      throw new ClusterError('unavailable', text, { detail: 'log' });
    }
    if (leftOn && (![journey, ...tried].includes(other) || (await this.replacedBy(actor)).includes(leftOn)))
      return false;
    await withLog(this.#store, arriving(actor), (log) =>
      log.append([Buffer.from(`${journey} ${part}`)], { after: marks }),
    );
    const hasArrived = marks === 0 && (await this.#has(actor)) && !(await this.#has(leaving(actor)));
    if (hasArrived) await this.#store.remove(arriving(actor));
    return !hasArrived;
  }

  /**
   * Writes the log of an actor that has none, or half of one. Unlike `take`, it allows for an activation that starts
   * without asking. False: such an activation has written to the log, which stays as it is. `entries` are read twice.
   */
  async restore(actor: string, entries: Iterable<Uint8Array>): Promise<boolean> {
    await this.#clear(actor);
    let parts = 0;
    let count = 0;
    let hasWork = false;
    for (const values of appendsOf(entries)) {
      parts += 1;
      count += values.length;
      hasWork ||= values.some(([kind]) => kind === entryKinds.pendingWork);
    }
    if (hasWork) await this.#markDue(actor);
    // Only the embedded store of a node can have rivals.
    if (this.#store.names !== undefined) await this.#append(imported(actor), [Buffer.from(`${count}`)]);
    if (parts > 1) await this.#append(arriving(actor), [Buffer.from('import 0')]);
    let after = 0;
    try {
      await withLog(this.#store, actor, async (log) => {
        for (const values of appendsOf(entries)) after = await log.append(values, { after });
      });
    } catch (error) {
      if (!(error instanceof LogError) || error.code !== 'conflict') throw error;
      if (after === 0) await this.#store.remove(arriving(actor));
      return false;
    }
    if (parts > 1) await this.#store.remove(arriving(actor));
    return true;
  }

  /** Removes the logs that have begun to arrive on one of these journeys. */
  async dropHalves(journeys: readonly string[]): Promise<void> {
    for (const name of (await this.#store.list?.(arriving(''))) ?? []) {
      const [journey = ''] = (await this.#newest(name))?.split(' ') ?? [];
      if (journeys.includes(journey)) await this.dropHalf(name.slice(arriving('').length));
    }
  }

  /** Removes a log that has arrived elsewhere, unless it was taken back or leaves on a later journey. */
  async gone(actor: string, journey?: string): Promise<void> {
    if ((await this.holding(actor)) !== 'given') return;
    if (journey !== undefined && journey !== (await this.journeyOf(actor))) return;
    await this.drop(actor);
  }

  /** Removes this copy of the log, with its marks. */
  async drop(actor: string): Promise<void> {
    for (const name of [actor, leaving(actor), replacing(actor), imported(actor)])
      if (await this.#has(name)) await this.#store.remove(name);
  }

  /** Removes what is left of a log that does not count. */
  async #clear(actor: string): Promise<void> {
    for (const name of [leaving(actor), imported(actor)]) if (await this.#has(name)) await this.#store.remove(name);
    await this.dropHalf(actor);
  }

  async dropHalf(actor: string): Promise<void> {
    if (!(await this.isHalf(actor))) return;
    // A log that has not arrived has replaced nothing.
    for (const name of [actor, replacing(actor), arriving(actor)]) await this.#store.remove(name);
  }

  #noteReplaced(actor: string, departures: readonly string[]): Promise<void> {
    return this.#append(replacing(actor), [Buffer.from(JSON.stringify(departures))]);
  }

  /** Marks the actor as due at once. Its first wake-up reads the right time from its log. */
  async #markDue(actor: string): Promise<void> {
    const at = actor.indexOf('/');
    const mark = (log: Log): Promise<number> => new DueIndex(log, this.#node).mark(actor.slice(at + 1), 0);
    await withLog(this.#store, dueLog(actor.slice(0, at)), mark);
  }

  /** Whether a log exists. An embedded store knows that without opening it. */
  async #has(name: string): Promise<boolean> {
    return this.#store.has?.(name) ?? (await withLog(this.#store, name, (log) => log.end())) > 0;
  }

  async #newest(name: string): Promise<string | undefined> {
    return (await this.#textsOf(name)).at(-1);
  }

  async #textsOf(name: string): Promise<string[]> {
    if (this.#store.has?.(name) === false) return [];
    return withLog(this.#store, name, async (log) => {
      const texts: string[] = [];
      for await (const { value } of log.read()) texts.push(String(value));
      return texts;
    });
  }

  async #append(name: string, values: readonly Uint8Array[]): Promise<void> {
    const log = this.#store.open(name);
    await log.append(values).finally(() => log.close());
  }
}
