// Assigns workflow owners and pipeline catalogs to the copy of a service that first uses them.

import type { Clock } from '@muster/base';
import { pause } from '@muster/base';
import type { Residents } from '../actors.ts';
import type { Membership } from './membership.ts';
import { kindOf, markOf } from './actor-directory.ts';

interface FirstUseOptions {
  readonly address: string;
  readonly clock: Clock;
  readonly membership: Membership;
  readonly residents: Residents;
}

/** Milliseconds for which an actor stays listed after a message has asked for it. */
const recentMs = 1_000;
/** Each entry lists all these actors. Beyond this number, the longest idle ones are stopped. */
const maxListed = 200;

/**
 * Places the actors that have no home node: workflow owners and pipeline catalogs. Such an actor belongs to the node
 * that first lists it in the `keeps` of a directory entry. The writer of an entry has read all earlier ones, so no two
 * nodes list the same actor.
 */
export class FirstUsePlacement {
  readonly #options: FirstUseOptions;
  /** When each actor last got a message, oldest first. */
  readonly #usedAt: Map<string, number> = new Map();
  /** The actors in the latest entry, which may not be written yet. */
  #listed: ReadonlySet<string> = new Set();
  #isAnnouncing = false;

  constructor(options: FirstUseOptions) {
    this.#options = options;
  }

  /** Requests an actor that no other node lists. Returns whether the message may enter it already. */
  take(name: string): boolean {
    const { address, clock, membership, residents } = this.#options;
    this.#usedAt.delete(name);
    this.#usedAt.set(name, clock.now());
    if (residents.live.has(name)) return true;
    if (this.#listed.has(name) && membership.directory.listedOwnerOf(name) === address) return true;
    if (!this.#isAnnouncing) void this.#announce();
    return false;
  }

  /** The marks for the next entry. `inUse`: the actors without a home that are on this node. */
  marks(inUse: ReadonlySet<string>): string[] {
    const { address, clock, membership, residents } = this.#options;
    const listed = new Set<string>();
    for (const name of inUse) if (!this.#usedAt.has(name)) this.#usedAt.set(name, -Infinity);
    let surplus = this.#usedAt.size - maxListed;
    for (const [name, usedAt] of this.#usedAt) {
      const actor = residents.live.get(name);
      const isFree = (membership.directory.listedOwnerOf(name) ?? address) === address;
      const isWanted = clock.now() - usedAt < recentMs;
      if (!isWanted && !inUse.has(name)) this.#usedAt.delete(name);
      else if (isFree && (inUse.has(name) || membership.mayStart(kindOf(name)))) listed.add(name);
      // A workflow that is being executed has a running stream.
      const isSurplus =
        surplus > 0 && !isWanted && (actor === undefined || actor.info.running + actor.info.waiting === 0);
      if (isSurplus) surplus -= 1;
      if ((isSurplus || !isFree) && actor?.isLeaving === false) void actor.end('moved');
    }
    this.#listed = listed;
    return Array.from(listed, markOf);
  }

  /**
   * An append makes concurrent appends of other nodes fail. The pause after it gives them time to renew their leases.
   */
  async #announce(): Promise<void> {
    const { clock, membership } = this.#options;
    const began = clock.now();
    this.#isAnnouncing = true;
    await membership.announce().catch(() => undefined);
    await pause(2 * membership.directory.members.size * (clock.now() - began), { clock });
    this.#isAnnouncing = false;
  }
}
