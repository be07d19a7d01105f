// Asks the other copies of a service for the actors in their memory, and answers their questions.

import type { Clock } from '@muster/base';
import { within } from '@muster/base';
import type { ActorSearch, FoundActors } from '../search/search.ts';
import type { Member } from './actor-directory.ts';
import type { RelayCall, RelayChannel } from './relay-channel.ts';

interface CopySearchOptions {
  readonly clock: Clock;
  readonly channel: Pick<RelayChannel, 'send'>;
  /** Searches the memory of this node. */
  readonly inMemory: (query: ActorSearch) => FoundActors;
}

/** How long another copy may take to answer, in ms. */
const answerMs = 2_000;

/** Its calls have the id 0, which no message has, so a copy of 0.6 ignores them. */
export class CopySearch {
  readonly #options: CopySearchOptions;
  readonly #open: Map<number, (found: FoundActors) => void> = new Map();
  #questions = 0;

  constructor(options: CopySearchOptions) {
    this.#options = options;
  }

  async ask({ address, pid }: Pick<Member, 'address' | 'pid'>, query: ActorSearch): Promise<FoundActors> {
    const { channel, clock } = this.#options;
    const number = (this.#questions += 1);
    const answer = new Promise<FoundActors>((resolve) => this.#open.set(number, resolve));
    channel.send(address, { id: 0, say: 'search', args: [number, query] });
    const found = await within(answer, { ms: answerMs, clock });
    this.#open.delete(number);
    const copy = `the copy with pid ${pid}`;
    if (found !== undefined) return { ...found, actors: found.actors.map((actor) => ({ ...actor, copy })) };
    const why = 'It does not answer, or runs Muster 0.6.';
    return { actors: [], more: 0, unsearched: [{ place: copy, why }] };
  }

  /** Returns whether the call belongs to a search. */
  heard(from: string, { say, args }: RelayCall): boolean {
    const { channel, inMemory } = this.#options;
    const [number, value] = args;
    if (say === 'search') channel.send(from, { id: 0, say: 'found', args: [number, inMemory(value as ActorSearch)] });
    if (say === 'found') this.#open.get(number as number)?.(value as FoundActors);
    return say === 'search' || say === 'found';
  }
}
