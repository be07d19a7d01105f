/**
 * Remembers the position of a JetStream reader without a group, so that it can resume after the server has dropped its
 * consumer.
 */
import { ClusterError } from '@muster/base';
import type { TopicLayout } from './topic-layout.ts';

/** The position of a reader without a group. The server forgets it if the reader is silent for a minute. */
export class ReaderCursor {
  /** The last sequence number that was delivered. */
  #last: number;
  /** The sequence numbers that were delivered and not acknowledged. */
  readonly #open = new Set<number>();
  #wasAway = false;

  constructor(last: number) {
    this.#last = last;
  }

  hear(place: number): void {
    this.#last = Math.max(this.#last, place);
    this.#open.add(place);
  }

  acknowledge(place: number): void {
    this.#open.delete(place);
  }

  /** Makes the consumer again, at its first unacknowledged message. @throws ClusterError `fenced` */
  async resume(layout: TopicLayout, topic: string, group: string): Promise<void> {
    await this.#mustBeWhole(layout, topic);
    this.#wasAway = true;
    await layout.haveGroup(topic, group, { position: `${this.#first}` }, true);
  }

  /**
   * Once the consumer exists again, checks that no message was deleted while it was missing. @throws ClusterError
   * `fenced`
   */
  async confirm(layout: TopicLayout, topic: string): Promise<void> {
    if (this.#wasAway) await this.#mustBeWhole(layout, topic);
    this.#wasAway = false;
  }

  get #first(): number {
    return [...this.#open].reduce((a, b) => Math.min(a, b), this.#last + 1);
  }

  async #mustBeWhole(layout: TopicLayout, topic: string): Promise<void> {
    const { first_seq: first, deleted = [] } = await layout.deletions(topic);
    if (first <= this.#first && !deleted.some((place) => place > this.#last || this.#open.has(place))) return;
    const text =
      'This consumer without a group was away for so long that it has missed events: open a new one, with a group to keep its place.';
    throw new ClusterError('fenced', text);
  }
}
