/**
 * Records a producer's staged values (drafts) in JetStream, and removes those of dead producers. A reader removes the objects of
 * a producer that seems dead, but that producer may live and publish their events. No clock can rule that out. So each side first
 * writes, and then reads what the other one writes: the reader marks the drafts and then looks for their events, and the producer
 * publishes and then looks for marks. At least one of them sees the other.
 */
import { reasonOf } from '@muster/backends';
import { isAnswer } from '@muster/backends/nats';
import { ClusterError, wallClock } from '@muster/base';
import type { StoredMsg } from '@nats-io/jetstream';
import type { Delivery, Draft, Message } from '../events.ts';
import { keysIn } from '../frame.ts';
import { anchor, spent, type TopicLayout } from './topic-layout.ts';

/** Milliseconds of silence after which the drafts of a producer are abandoned. */
export const draftTtl = 3_600_000;

/**
 * A record that is written once, before the first draft of the topic is marked. Without it, a draft is only missing because the server has
 * lost it, and its object stays. It has three tokens: one would name a producer, and two a draft.
 */
const marking = '=marking.of.drafts';

/** The drafts of one producer in one topic. */
export class ProducerStagedValues {
  readonly #layout: TopicLayout;
  readonly #topic: string;
  readonly #producer: string;
  /** The sequence of each record, by the number of its draft. */
  readonly #sequences = new Map<number, number>();
  /** Whether the event of each draft is still to come. */
  readonly #isOpen = new Map<number, boolean>();

  constructor(layout: TopicLayout, topic: string, producer: string) {
    this.#layout = layout;
    this.#topic = topic;
    this.#producer = producer;
  }

  async record(drafts: readonly Draft[]): Promise<void> {
    for (const { number } of drafts) this.#isOpen.set(number, true);
    await this.#layout.claim(this.#topic);
    const written: number[] = [];
    const errors: unknown[] = [];
    const record = async ({ number, bytes }: Draft): Promise<void> => {
      const sequence = await this.#layout.record(this.#topic, this.#name(number), bytes);
      this.#sequences.set(number, sequence);
      written.push(sequence);
    };
    await Promise.all(drafts.map((draft) => record(draft).catch((error: unknown) => errors.push(error))));
    if (errors.length === 0) return;
    const cause = errors.find(isFull);
    if (cause === undefined) throw errors[0];
    // None of their objects is stored, and those that have fitted would keep the stream full for all topics.
    await this.#layout.dropRecords(written);
    const text = `NATS has no room in its stream of producers to note ${drafts.length} stored values of "${this.#topic}": send fewer at a time, or raise "budget" or the account's limit. ${reasonOf(cause)}`;
    throw new ClusterError('overloaded', text, { detail: this.#topic, cause });
  }

  /** @throws ClusterError `fenced` if a reader has marked the draft of one of these messages, and so may remove its object */
  async check(messages: readonly Message[]): Promise<void> {
    const numbers = messages.flatMap(({ draft }) => draft ?? []);
    if (numbers.length === 0 || !(await this.#layout.recorded(this.#topic, marking))) return;
    const isMarked = async (number: number): Promise<boolean> =>
      (await this.#layout.recorded(this.#topic, this.#name(number)))?.seq !== this.#sequences.get(number);
    if (!(await Promise.all(numbers.map(isMarked))).includes(true)) return;
    const text = `A consumer of "${this.#topic}" has taken this producer for dead, and removes the stored values of its events: send them again. The producer was silent for an hour, the consumer's clock is wrong, or NATS has lost its data.`;
    throw new ClusterError('fenced', text, { detail: this.#topic });
  }

  published(messages: readonly Message[]): void {
    for (const { draft } of messages) if (draft !== undefined) this.#isOpen.set(draft, false);
  }

  /** Removes the drafts of published events. The other drafts stay, so that readers remove their objects. */
  async forgetPublished(): Promise<void> {
    const published = [...this.#isOpen].filter(([, isOpen]) => !isOpen).map(([number]) => number);
    const names = published.length > 0 && published.length === this.#isOpen.size ? ['*'] : published;
    await Promise.all(names.map((name) => this.#layout.forget(this.#topic, this.#name(name))));
  }

  #name(draft: number | string): string {
    return `${this.#producer}.${draft}`;
  }
}

interface Found {
  readonly name: string;
  readonly record: StoredMsg;
}

/** Drafts of producers that have ended or died, unless the topic still has an event for the object. Their positions are their names. */
export async function takeAbandoned(layout: TopicLayout, topic: string): Promise<readonly Delivery[]> {
  const left = await withoutEvents(layout, topic, await ofSilentProducers(layout, topic));
  const isSpent = ({ name }: Found): boolean => producerOf(name) === spent;
  const drafts = left.filter((one) => !isSpent(one));
  const marked = await mark(layout, topic, drafts);
  const taken = [...left.filter(isSpent), ...(await withoutEvents(layout, topic, marked))];
  return taken.map(({ name, record }) => ({ position: name, bytes: record.data, attempt: 1 }));
}

/**
 * Removes the draft records of deliveries whose objects a reader has removed. Events are skipped: their position is a
 * plain number.
 */
export async function forgetRemoved(
  layout: TopicLayout,
  topic: string,
  deliveries: readonly Delivery[],
): Promise<void> {
  const drafts = deliveries.filter(({ position }) => position.includes('.'));
  await Promise.all(drafts.map(({ position }) => layout.forget(topic, position)));
}

async function ofSilentProducers(layout: TopicLayout, topic: string): Promise<readonly Found[]> {
  const drafts = await layout.records(topic, '*.*');
  const left: Found[] = [];
  for (const producer of new Set(drafts.map(producerOf))) {
    const registration = (await layout.recorded(topic, producer)) ?? (await layout.recorded(topic, producer + anchor));
    const isRegistered = registration && !registration.string().includes('"hasLeft":true');
    if (isRegistered && isRecent(registration)) continue;
    const names = drafts.filter((draft) => producerOf(draft) === producer);
    const records = await Promise.all(names.map((name) => layout.recorded(topic, name)));
    if (isRegistered && records.some((record) => record && isRecent(record))) continue;
    for (const [at, name] of names.entries()) if (records[at]?.data.length) left.push({ name, record: records[at] });
  }
  return left;
}

async function withoutEvents(layout: TopicLayout, topic: string, drafts: readonly Found[]): Promise<readonly Found[]> {
  if (drafts.length === 0) return [];
  const needed = await layout.keysOfEvents(topic);
  return drafts.filter(({ record }) => !keysIn(record.data).some((key) => needed.has(key)));
}

/** Returns the drafts that it has marked: nobody else has written them meanwhile. */
async function mark(layout: TopicLayout, topic: string, drafts: readonly Found[]): Promise<readonly Found[]> {
  if (drafts.length === 0) return [];
  try {
    await layout.recordOnce(topic, marking);
    // The mark is a new sequence. The record keeps its bytes, in case this reader dies.
    return await whichOf(drafts, (record) => layout.recordAgain(record));
  } catch (error) {
    if (!isFull(error)) throw error;
    // A full account or server gets space when readers go on.
    if (!isAnswer(error, 'notStored')) return [];
  }
  // The stream is full, perhaps of these drafts. A missing record is a mark too, and makes space.
  const dropped = await whichOf(drafts, ({ seq }) => layout.dropRecord(seq));
  await layout.recordOnce(topic, marking);
  return dropped;
}

async function whichOf(drafts: readonly Found[], change: (record: StoredMsg) => Promise<boolean>): Promise<Found[]> {
  const areChanged = await Promise.all(drafts.map(({ record }) => change(record)));
  return drafts.filter((_, at) => areChanged[at]);
}

export function isFull(error: unknown): boolean {
  return error instanceof ClusterError && error.code === 'overloaded';
}

function isRecent({ time }: StoredMsg): boolean {
  return wallClock() - time.getTime() < draftTtl;
}

function producerOf(draft: string): string {
  return draft.slice(0, draft.lastIndexOf('.'));
}
