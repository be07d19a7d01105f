import type { CatalogLink } from './link.ts';

/** Capacity in a partition that a producer has reserved for new rows. Several puts can share it. */
export class Room {
  readonly partition: string;
  /** Its number in the catalog. */
  readonly id: number;
  readonly #link: CatalogLink;

  constructor(link: CatalogLink, partition: string, id: number) {
    this.#link = link;
    this.partition = partition;
    this.id = id;
  }

  /** Releases the capacity that no put has used. May be called twice. */
  async release(): Promise<void> {
    await this.#link.ask({ op: 'leave', room: this.id });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }
}
