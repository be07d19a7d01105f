// Lists the keys of a kind's durable actors in a node's log store, in pages, for the command `list`.

import { badOptions } from '@muster/base';
import type { LogStore } from '@muster/log';
import type { Clock, Timer } from '@muster/rexi';
import { blankEndOf } from './empty-log-sweeper.ts';
import { withLog } from './whole-log.ts';

/** A part of the list of a kind's actors. */
export interface KeyPage {
  readonly keys: readonly string[];
  /** Where the next page begins. Absent: this is the last. */
  readonly next?: Cursor;
}

interface Cursor {
  readonly list: number;
  readonly after: string;
}

const keysPerPage = 256;
/** The number of logs that are read at a time. Each answer may have a megabyte. */
const maxReads = 32;
/** How many lists are cached, and for how many ms after a page. Without the cache, the store is searched again. */
const [maxLists, keptMs] = [8, 60_000];

/** Lists the keys of a kind's durable actors that have recorded something, page by page. */
export class KeyLists {
  readonly #clock: Clock;
  readonly #kept: Map<string, { readonly keys: readonly string[]; readonly timer: Timer }> = new Map();
  #lists = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @throws ClusterError `bad_options`; LogError */
  async page(store: LogStore, kind: string, cursor: Cursor | undefined): Promise<KeyPage> {
    const { list = (this.#lists += 1), after = '' } = cursor ?? {};
    const id = `${kind}/${list}`;
    const all = this.#take(id) ?? (await keysOf(store, kind));
    const from = all.findIndex((key) => key > after);
    const some = from < 0 ? [] : all.slice(from, from + keysPerPage);
    const names = some.map((key) => `${kind}/${key}`);
    const keys = (await withState(store, names)).map((name) => name.slice(kind.length + 1));
    if (from < 0 || from + keysPerPage >= all.length) return { keys };
    this.#keep(id, all.slice(from + keysPerPage));
    return { keys, next: { list, after: some.at(-1) as string } };
  }

  #take(id: string): readonly string[] | undefined {
    const kept = this.#kept.get(id);
    kept?.timer.cancel();
    this.#kept.delete(id);
    return kept?.keys;
  }

  #keep(id: string, keys: readonly string[]): void {
    if (this.#kept.size >= maxLists) this.#take(this.#kept.keys().next().value as string);
    this.#kept.set(id, { keys, timer: this.#clock.after(keptMs, () => void this.#kept.delete(id)) });
  }
}

async function keysOf(store: LogStore, kind: string): Promise<string[]> {
  return (await namesIn(store, `${kind}/`)).map((name) => name.slice(kind.length + 1));
}

/** The sorted names of the logs that begin with `prefix`. @throws ClusterError `bad_options`; LogError */
export async function namesIn(store: LogStore, prefix: string): Promise<string[]> {
  if (store.list === undefined)
    throw badOptions(`The log store "${store.name}" cannot list actors; it needs the method "list".`);
  return (await store.list(prefix)).sort();
}

/** Leaves out the actors that have recorded nothing, or were deleted. @throws LogError */
export async function withState(store: LogStore, names: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (let at = 0; at < names.length; at += maxReads) {
    const part = names.slice(at, at + maxReads);
    const ends = await Promise.all(part.map((name) => endIfBlank(store, name)));
    found.push(...part.filter((_, n) => ends[n] === undefined));
  }
  return found;
}

/** `blankEndOf` with one retry, since a log may be trimmed or removed while it is read. */
function endIfBlank(store: LogStore, name: string): Promise<number | undefined> {
  return withLog(store, name, (log) => blankEndOf(log).catch(() => blankEndOf(log)));
}
