import { ClusterError } from '@muster/base';
import type { LogStore } from '@muster/log';
import type { Roster, RosterEntry } from '@muster/rexi';
import { changeRoster, digestOfRoster, isRoster, mergeRosters } from '@muster/rexi';
import { Turns } from '../turns.ts';
import { newestOf, withLog } from '../journal/whole-log.ts';

/** The newest entry of this log is the roster. No kind has such a name. */
const rosterLog = '/roster';

/** A node's copy of the roster. It is in the node's own log store; without such a store, only in memory. */
export class KeptRoster {
  /** The identity of the node's own store. Empty: it has none. */
  id = '';
  readonly #node: string;
  readonly #turns: Turns = new Turns();
  #store: LogStore | undefined;
  #entries: Roster = [];

  constructor(node: string) {
    this.#node = node;
  }

  /** @throws LogError; ClusterError `version_mismatch` */
  async open(store: LogStore, id: string): Promise<void> {
    this.#entries = parse((await withLog(store, rosterLog, newestOf))?.value);
    [this.#store, this.id] = [store, id];
  }

  get entries(): Roster {
    return this.#entries;
  }

  /** What it says of the node's own store. */
  get own(): RosterEntry | undefined {
    return this.#entries.find(({ store }) => store === this.id);
  }

  /** Resolves when the result is durable. */
  async merge(other: Roster): Promise<void> {
    await this.#change((entries) => mergeRosters(entries, other));
    // Otherwise the others would take this node for gone, because an earlier store of it is.
    if (this.own === undefined && this.#entries.some(({ node }) => node === this.#node)) await this.become('holds');
  }

  /** Changes the entry of a store of this node; default: the present one. */
  async become(state: RosterEntry['state'], kinds: readonly string[] = [], store: string = this.id): Promise<void> {
    if (store !== '') await this.#change((entries) => changeRoster(entries, { store, node: this.#node, state, kinds }));
  }

  #change(change: (entries: Roster) => Roster): Promise<void> {
    return this.#turns.take(rosterLog, async () => {
      const entries = change(this.#entries);
      if (digestOfRoster(entries) === digestOfRoster(this.#entries)) return;
      if (this.#store !== undefined) await write(this.#store, entries);
      this.#entries = entries;
    });
  }
}

function write(store: LogStore, entries: Roster): Promise<void> {
  return withLog(store, rosterLog, async (log) => {
    const last = await log.append([Buffer.from(JSON.stringify({ version: 1, entries }))]);
    // If this fails, the next change removes them.
    await log.trim(last - 1).catch(() => undefined);
  });
}

function parse(value: Uint8Array | undefined): Roster {
  if (value === undefined) return [];
  const { version, entries } = JSON.parse(Buffer.from(value).toString()) as { version?: unknown; entries?: unknown };
  if (version === 1 && isRoster(entries)) return entries;
  throw new ClusterError('version_mismatch', 'A later version has written the roster of this node. Upgrade the node.');
}
