// Stores a node's copy of the roster, and counts the node's log moves to detect a store that was restored from a
// backup.

import { ClusterError } from '@muster/base';
import type { LogStore } from '@muster/log';
import type { Roster, RosterEntry } from '@muster/rexi';
import { changeRoster, digestOfRoster, isRoster, mergeRosters } from '@muster/rexi';
import { KeyedMutex } from '../keyed-mutex.ts';
import { newestOf, withLog } from '../journal/whole-log.ts';

/** The newest entry of this log is the roster. No kind has such a name. */
const rosterLog = '/roster';
/** The newest entry of this log is the store's own count of `moves`. Earlier builds would drop it from the roster. */
const movesLog = '/moves';

/**
 * A node's copy of the roster: the nodes that may hold logs of actors. It is kept in the node's own log store, or only
 * in memory if there is none.
 */
export class StoredRoster {
  /** The identity of the node's own store. Empty: it has none. */
  id = '';
  readonly #node: string;
  readonly #locks: KeyedMutex = new KeyedMutex();
  #store: LogStore | undefined;
  #entries: Roster = [];
  #moves = 0;
  #hasMoved = false;
  #address: string | undefined;

  constructor(node: string) {
    this.#node = node;
  }

  /** @throws LogError; ClusterError `version_mismatch` */
  async open(store: LogStore, id: string): Promise<void> {
    this.#entries = parse((await withLog(store, rosterLog, newestOf))?.value);
    this.#moves = await movesOf(store);
    [this.#store, this.id] = [store, id];
  }

  get entries(): Roster {
    return this.#entries;
  }

  /** The roster's entry for the node's own store. */
  get own(): RosterEntry | undefined {
    return this.#entries.find(({ store }) => store === this.id);
  }

  /** Whether the store is an older copy of itself: it may have logs that have left since, and lack some that have arrived. */
  get isRestored(): boolean {
    const { moves = 0, state } = this.own ?? {};
    return moves > this.#moves && state !== 'given-up';
  }

  /** Notes that a log leaves or arrives. One count covers all moves until the next `update`. */
  noteMove(): void {
    this.#hasMoved = true;
  }

  /** Brings the node's own entry up to date. Services may know the node by different addresses, so the first with the widest reach stays. */
  async update(address?: string): Promise<void> {
    if (reachOf(address) > reachOf(this.#address)) this.#address = address;
    if (this.#hasMoved && !this.isRestored) await this.countMove();
    await this.#change((entries) => {
      const { own } = this;
      return own?.node === this.#node ? changeRoster(entries, { ...own, ...this.#facts() }) : entries;
    });
  }

  /**
   * Increments the store's count of moves, which outdates all its backups. The count is durable before other nodes
   * learn it.
   */
  countMove(): Promise<void> {
    this.#hasMoved = false;
    return this.#locks.take(rosterLog, async () => {
      if (this.#store === undefined) return;
      const moves = Math.max(await movesOf(this.#store), this.own?.moves ?? 0) + 1;
      await write(this.#store, movesLog, { moves });
      this.#moves = moves;
    });
  }

  #facts(): Pick<RosterEntry, 'moves' | 'address'> {
    const [moves, address] = [this.#moves, this.#address];
    return { ...(moves > (this.own?.moves ?? 0) && { moves }), ...(address && { address }) };
  }

  /** Resolves when the result is durable. */
  async merge(other: Roster): Promise<void> {
    await this.#change((entries) => mergeRosters(entries, other));
    // Otherwise the others would take this node for gone, because an earlier store of it is.
    if (this.own === undefined && this.#entries.some(({ node }) => node === this.#node)) await this.become('holds');
  }

  /** Changes the entry of a store of this node; default: the present one. */
  async become(state: RosterEntry['state'], kinds: readonly string[] = [], store: string = this.id): Promise<void> {
    if (store !== '')
      await this.#change((entries) =>
        changeRoster(entries, {
          store,
          node: this.#node,
          state,
          kinds,
          ...(this.#address && { address: this.#address }),
        }),
      );
  }

  #change(change: (entries: Roster) => Roster): Promise<void> {
    return this.#locks.take(rosterLog, async () => {
      const entries = change(this.#entries);
      if (digestOfRoster(entries) === digestOfRoster(this.#entries)) return;
      if (this.#store !== undefined) {
        await write(this.#store, rosterLog, { entries });
        // Nodes of one machine may share a directory.
        this.#moves = await movesOf(this.#store);
      }
      this.#entries = entries;
    });
  }
}

/** Greater for an address that more services can dial: a local socket, the loopback, the network. */
function reachOf(address: string | undefined): number {
  if (address === undefined) return 0;
  if (!/^wss?:\/\//.test(address)) return 1;
  return /\/\/(localhost|127\.[\d.]+|\[::1\])([:/]|$)/.test(address) ? 2 : 3;
}

async function movesOf(store: LogStore): Promise<number> {
  const entry = await withLog(store, movesLog, newestOf);
  return entry === undefined ? 0 : (JSON.parse(Buffer.from(entry.value).toString()) as { moves: number }).moves;
}

function write(store: LogStore, name: string, fields: object): Promise<void> {
  return withLog(store, name, async (log) => {
    const last = await log.append([Buffer.from(JSON.stringify({ version: 1, ...fields }))]);
    // If the trim fails, the next change removes the old entries.
    await log.trim(last - 1).catch(() => undefined);
  });
}

function parse(value: Uint8Array | undefined): Roster {
  if (value === undefined) return [];
  const { version, entries } = JSON.parse(Buffer.from(value).toString()) as { version?: unknown; entries?: unknown };
  if (version === 1 && isRoster(entries)) return entries;
  throw new ClusterError('version_mismatch', 'A later version has written the roster of this node. Upgrade the node.');
}
