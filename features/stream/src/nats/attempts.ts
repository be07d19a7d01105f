/**
 * Counts the attempts of events on JetStream. A reader stores a note when it retries, hands back or begins a message,
 * and the next reader classifies the redelivery by that note. A `place` is a stream sequence number.
 */
import type { Nats } from './connection.ts';
import type { TopicLayout } from './topic-layout.ts';

/** One delivery of a message. */
export interface Sent {
  readonly place: number;
  /** When the server has stored it. This tells it from a message that has got its sequence number after a loss of data. */
  readonly time: number;
  /** How often the server has delivered it to this group, for whatever reason. */
  readonly deliveries: number;
}

/** A record of a reader's last action on a message. `attempt` and `isSuspect` are those of its next delivery. */
export interface Note extends Sent {
  readonly step: 'retried' | 'handed back' | 'begun';
  readonly attempt: number;
  readonly isSuspect: boolean;
  /** It went back without a delay, so it comes before later messages. */
  readonly isDue: boolean;
  /** The deliveries that its consumer had made when it went back, as far as the reader knew. */
  readonly count?: number;
}

/** Classifies a delivery. A delivery that no note explains follows a reader that has vanished. */
export function judge(
  sent: Sent,
  note: Note | undefined,
): Pick<Note, 'attempt' | 'isSuspect'> & { wasDelayed: boolean } {
  if (note?.time !== sent.time) return { attempt: 1, isSuspect: sent.deliveries > 1, wasDelayed: false };
  const isExplained = sent.deliveries <= note.deliveries + 1;
  return {
    attempt: note.attempt,
    isSuspect: note.isSuspect || !isExplained,
    wasDelayed: isExplained && note.step !== 'begun' && !note.isDue,
  };
}

/**
 * Stores the attempt counts of a group's events in JetStream. JetStream counts every delivery, also those that are no attempt. A
 * first delivery needs no note.
 */
export class Attempts {
  readonly #nats: Nats;
  readonly #layout: TopicLayout;
  readonly #topic: string;
  /** Undefined for a reader without a group, whose notes nobody else needs. */
  readonly #group: string | undefined;
  /** Notes that are not on the server. */
  readonly #own = new Map<number, Note>();
  /** By sequence number: the position of the note of a message that this reader holds. */
  readonly #stored = new Map<number, number>();

  constructor(nats: Nats, layout: TopicLayout, topic: string, group: string | undefined) {
    this.#nats = nats;
    this.#layout = layout;
    this.#topic = topic;
    this.#group = group;
  }

  async find(place: number): Promise<Note | undefined> {
    const record = this.#group === undefined ? undefined : await this.#layout.recorded(this.#topic, this.#name(place));
    if (record) this.#stored.set(place, record.seq);
    const [own, stored] = [this.#own.get(place), record?.json<Note>()];
    return stored && stored.deliveries > (own?.deliveries ?? 0) ? stored : (own ?? stored);
  }

  /** The notes of messages that went back without a delay. They may have been delivered or acknowledged since. */
  async due(): Promise<Note[]> {
    const names = await this.#names();
    const records = await Promise.all(names.map((name) => this.#layout.recorded(this.#topic, name)));
    const notes = [...records.flatMap((record) => record?.json<Note>() ?? []), ...this.#own.values()];
    return [...new Map(notes.map((note) => [note.place, note])).values()].filter(({ isDue }) => isDue);
  }

  /** @throws ClusterError `unavailable` */
  async write(note: Note): Promise<void> {
    const { place, step } = note;
    this.#own.set(place, note);
    if (this.#group === undefined) return;
    try {
      const sequence = await this.#layout.record(this.#topic, this.#name(place), JSON.stringify(note));
      this.#own.delete(place);
      if (step === 'begun') this.#stored.set(place, sequence);
      else this.#stored.delete(place);
    } catch (error) {
      // A full server gets space only if its consumers go on.
      if ((error as { code?: unknown }).code !== 'overloaded') throw error;
      this.#nats.warn(`NATS is full, so each consumer of "${this.#topic}" counts attempts by itself.`);
    }
  }

  /** The message is acknowledged. */
  drop(place: number): void {
    this.#own.delete(place);
    const sequence = this.#stored.get(place);
    if (sequence === undefined) return;
    this.#stored.delete(place);
    this.#layout.dropRecord(sequence).catch(this.#nats.warnOfRefusal);
  }

  /**
   * Forgets the positions of notes, since a restarted server may have reused them. `sweep` removes those notes later.
   */
  doubt(): void {
    this.#stored.clear();
  }

  /**
   * Removes notes whose messages are gone, as after a crash or an acknowledgement by a consumer of an earlier release.
   */
  async sweep(): Promise<void> {
    const names = await this.#names();
    const first = names.length === 0 ? 0 : ((await this.#layout.info(this.#topic))?.state.first_seq ?? 0);
    for (const name of names) if (Number(name.split('.').at(-1)) < first) await this.#layout.forget(this.#topic, name);
  }

  async #names(): Promise<string[]> {
    return this.#group === undefined ? [] : this.#layout.records(this.#topic, this.#name('*'));
  }

  #name(place: number | '*'): string {
    return `=attempts.${this.#layout.group(this.#topic, this.#group ?? '')}.${place}`;
  }
}
