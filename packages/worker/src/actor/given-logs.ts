import type { Log, LogStore } from '@muster/log';
import { DueIndex, dueLog } from './due-index.ts';
import { entryKinds, lifeEntry, packEntry, pieceBytes } from './journal-entry.ts';
import { withLog } from './whole-log.ts';

/** What a node says of a log: it has it, it has begun to give it away, or it has none. */
export type Holding = 'here' | 'given' | 'none';

/** A part of a log on its way to another node. */
export interface LogPart {
  /** The same for all parts of one journey: of two that begin, the newer one goes on. */
  readonly journey: string;
  /** Parts of a journey are counted from 0. */
  readonly part: number;
  readonly values: readonly Uint8Array[];
  readonly isLast: boolean;
}

/** Beside the log of an actor there may be one of these, whose last entry says which journey it is on. No kind has such a name. */
const leaving = (actor: string): string => `/leaving/${actor}`;
const arriving = (actor: string): string => `/arriving/${actor}`;
/** The journey of a coordinator that does not tell the giving node its name. */
const nameless = 'leaving';

/**
 * Logs that nodes keep to themselves, and give to another one when they drain. A log counts as here once it has arrived whole, and no more
 * once it has begun to leave: so at no time two nodes say that they have it.
 */
export class GivenLogs {
  readonly #store: LogStore & { names?(): string[] };
  readonly #node: string;

  constructor(store: LogStore, node: string) {
    this.#store = store;
    this.#node = node;
  }

  async holding(actor: string): Promise<Holding> {
    if ((await this.#endOf(actor)) === 0 || (await this.#endOf(arriving(actor))) > 0) return 'none';
    return (await this.#endOf(leaving(actor))) > 0 ? 'given' : 'here';
  }

  /** The names of the actors that have a log here, or a part of one. */
  actors(): string[] {
    return (this.#store.names?.() ?? []).filter((name) => name.indexOf('/') > 0);
  }

  /** Whether the store certainly has no log that counts. */
  async isEmpty(): Promise<boolean> {
    for (const actor of this.actors()) if ((await this.holding(actor)) !== 'none') return false;
    return this.#store.names !== undefined;
  }

  /** Whether any entry of the log is here, also while it arrives. */
  async hasPartOf(actor: string): Promise<boolean> {
    return (await this.#endOf(actor)) > 0;
  }

  /** Keys of the actors of a kind. */
  keys(kind: string): string[] {
    return this.actors().flatMap((name) => (name.startsWith(`${kind}/`) ? [name.slice(kind.length + 1)] : []));
  }

  /** The log is to be used here: one that is half here, or half gone, counts as whole again only if it is. */
  async begin(actor: string): Promise<void> {
    const holding = await this.holding(actor);
    if (holding === 'given') await this.#store.remove(leaving(actor));
    if (holding !== 'none') return;
    for (const name of [actor, arriving(actor)]) await this.#store.remove(name);
    await this.#append(actor, [lifeEntry(this.#node)]);
  }

  /** The journey on which the log has begun to leave. Empty: it has not. */
  async journeyOf(actor: string): Promise<string> {
    return (await this.#newest(leaving(actor))) ?? '';
  }

  /** From now on it leaves on this journey. */
  depart(actor: string, journey: string): Promise<void> {
    return this.#append(leaving(actor), [Buffer.from(journey)]);
  }

  /** Entries behind a position, and the position of the last of them. The log is given from now on. */
  async give(actor: string, after: number): Promise<{ values: Uint8Array[]; last: number; isLast: boolean }> {
    if ((await this.holding(actor)) === 'here') await this.depart(actor, nameless);
    return this.part(actor, after);
  }

  /** Like `give`, but it changes nothing. */
  async part(actor: string, after: number): Promise<{ values: Uint8Array[]; last: number; isLast: boolean }> {
    const log = this.#store.open(actor);
    try {
      const end = await log.end();
      const values: Uint8Array[] = [];
      let last = after;
      let bytes = 0;
      for await (const { position, value } of log.read(after === 0 ? {} : { after })) {
        // Its positions begin anew there, and no longer tell that something was trimmed.
        if (after === 0 && values.length === 0 && position > 1) values.push(packEntry(entryKinds.trimmed));
        values.push(value);
        last = position;
        if ((bytes += value.length) >= pieceBytes) break;
      }
      return { values, last, isLast: last >= end };
    } finally {
      await log.close();
    }
  }

  /** False: the log is here already, or another journey has begun. `isOwn`: whether it comes from this store, if that is known. */
  async take(actor: string, { journey, part, values, isLast }: LogPart, isOwn?: boolean): Promise<boolean> {
    const holding = await this.holding(actor);
    if (holding === 'here') return false;
    if (holding === 'given') {
      // Nodes may share a directory. Then this is no outdated copy, but the log itself, which has nowhere to go.
      const left = await this.journeyOf(actor);
      if (left === journey) await this.#store.remove(leaving(actor));
      if (left === journey || left === '' || (isOwn ?? left === nameless)) return false;
    }
    const mark = `${journey} ${part}`;
    if (part === 0) {
      for (const name of [arriving(actor), leaving(actor)]) await this.#store.remove(name);
      await this.#append(arriving(actor), [Buffer.from(mark)]);
      await this.#store.remove(actor);
    } else if ((await this.#newest(arriving(actor))) !== `${journey} ${part - 1}`) return false;
    else await this.#append(arriving(actor), [Buffer.from(mark)]);
    if (values.some(([kind]) => kind === entryKinds.agenda)) await this.#markDue(actor);
    await this.#append(actor, values);
    if (isLast) await this.#store.remove(arriving(actor));
    return true;
  }

  /** It has arrived elsewhere. One that was taken back meanwhile stays, and so does one that leaves on a later journey. */
  async gone(actor: string, journey?: string): Promise<void> {
    if ((await this.holding(actor)) !== 'given') return;
    if (journey !== undefined && journey !== (await this.journeyOf(actor))) return;
    for (const name of [actor, leaving(actor)]) await this.#store.remove(name);
  }

  /** The first wake-up finds the right time. */
  async #markDue(actor: string): Promise<void> {
    const at = actor.indexOf('/');
    const mark = (log: Log): Promise<number> => new DueIndex(log, this.#node).mark(actor.slice(at + 1), 0);
    await withLog(this.#store, dueLog(actor.slice(0, at)), mark);
  }

  async #endOf(name: string): Promise<number> {
    const log = this.#store.open(name);
    return log.end().finally(() => log.close());
  }

  async #newest(name: string): Promise<string | undefined> {
    const log = this.#store.open(name);
    let newest: string | undefined;
    for await (const { value } of log.read()) newest = String(value);
    await log.close();
    return newest;
  }

  async #append(name: string, values: readonly Uint8Array[]): Promise<void> {
    const log = this.#store.open(name);
    await log.append(values).finally(() => log.close());
  }
}
