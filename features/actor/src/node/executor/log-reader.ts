// Reads ranges of a durable actor's lists of events and snapshots back from its log, through the agent.

import { ClusterError } from '@muster/rexi';
import { packRange, pieceBytes, readPage } from '../agent/journal/journal-entry.ts';
import type { HostedActor } from './hosted-actor.ts';

/** A list of events or a snapshot: the position in the log of each of its pieces, by the number of that. */
export type Source = (piece: number) => number | Promise<number>;

type Page = ReturnType<typeof readPage>;

/** Pieces that one request asks for. */
const maxPieces = 16;
/** Small values are mostly read in the order of the log, so the next ones are in the last pages. */
const cachedPages = 16;

export class LogReader {
  readonly #actor: HostedActor;
  readonly #pages: Page[] = [];
  /** One request runs at a time, so that neighbours share a page. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(actor: HostedActor) {
    this.#actor = actor;
  }

  /** The position of the entry that is sent to the agent next. */
  nextPosition(): Promise<number> {
    const { host } = this.#actor;
    return host.ask(this.#actor, 'position', new Uint8Array(0)).then((page) => readPage(page).first);
  }

  /** Undefined: the log was trimmed there. @throws ClusterError if the store fails */
  async read(source: Source, offset: number, length: number): Promise<Buffer | undefined> {
    const bytes = Buffer.allocUnsafe(length);
    const last = Math.floor((offset + length - 1) / pieceBytes);
    let page: Page | undefined;
    for (let filled = 0; filled < length;) {
      const piece = Math.floor((offset + filled) / pieceBytes);
      const position = await source(piece);
      if (page === undefined || !has(page, position)) page = await this.#pageAt(position, last - piece + 1);
      const entry = page.values[position - page.first];
      if (entry === undefined) return undefined;
      const start = 1 + ((offset + filled) % pieceBytes);
      const part = entry.subarray(start, start + length - filled);
      if (part.length === 0) throw new ClusterError('unavailable', `The entry ${position} of the log is too short.`);
      bytes.set(part, filled);
      filled += part.length;
    }
    return bytes;
  }

  /** Whether the log still has this entry. */
  async has(position: number): Promise<boolean> {
    return has(await this.#pageAt(position, 1), position);
  }

  #pageAt(position: number, pieces: number): Promise<Page> {
    const fetch = async (): Promise<Page> => {
      const cached = this.#pages.find((page) => has(page, position));
      if (cached !== undefined) return cached;
      const range = packRange(position, Math.min(pieces, maxPieces) * pieceBytes);
      const page = readPage(await this.#actor.host.ask(this.#actor, 'entries', range));
      if (pieces <= 2 && this.#pages.push(page) > cachedPages) this.#pages.shift();
      return page;
    };
    const page = this.#turn.then(fetch);
    this.#turn = page.then(
      () => undefined,
      () => undefined,
    );
    return page;
  }
}

function has({ first, values }: Page, position: number): boolean {
  return position >= first && position < first + values.length;
}
