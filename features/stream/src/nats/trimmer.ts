/**
 * Deletes the messages of a JetStream topic that no consumer needs any more, and finds the stored objects that go with
 * them.
 *
 * One run is a pass: `#trim` asks for the positions of all consumers, and deletes up to the slowest one, or as `keep`
 * allows. A reader gets the objects back to remove them (`take`). A producer records them for a reader (`leave`).
 * `soon` schedules a pass in the background. A `place` is a stream sequence number.
 */
import { paddingIn } from '@muster/backends/nats';
import type { ConsumerInfo, StreamInfo } from '@nats-io/jetstream';
import { ClusterError, wallClock, type Timer } from '@muster/base';
import type { Keep } from '../brokers.ts';
import type { Nats } from './connection.ts';
import type { Held } from './held.ts';
import { labelOf } from './label.ts';
import { isGroup, positionOf, timeOf, waitingFor, type TopicLayout, type Stored, type Survey } from './topic-layout.ts';

/** Removes the objects of deleted messages. */
type Remove = (objects: readonly Stored[]) => void;

export interface TrimmerOptions {
  readonly nats: Nats;
  readonly layout: TopicLayout;
  readonly topic: string;
  /** The consumer of a reader. Absent for a producer. */
  readonly group?: string;
  /** For a reader without a group: the last place before it came. */
  readonly cameAfter?: number | undefined;
  /** Gets the objects that a pass in the background has freed. Undefined: they are left to any reader of the topic. */
  readonly remover?: () => Remove | undefined;
  readonly surveyed?: (survey: Survey) => void;
}

/** Milliseconds before a pass in the background. It doubles while passes find nothing. */
const delays = { reader: 50, producer: 1_000, max: 8_000 };
/** Messages that are deleted together. Servers drop requests if too many wait. */
const chunk = 512;
/** Kept messages that are fetched together, to learn their times and sizes. */
const page = 16;
/** Bytes that the server stores with a message beside its subject and data, at most. */
const overhead = 128;

/**
 * Deletes the messages of a topic that all its consumers have acknowledged, and that it does not keep. Readers do so after their acknowledgements.
 * Producers do it too, for readers of a release that leaves it to the server. While a topic has no group, its messages wait for the first one,
 * except those that were sent to a reader without a group, or to a group that was removed.
 */
export class Trimmer {
  readonly #options: TrimmerOptions;
  /** Messages that the own consumer has acknowledged, with those that name an object. Its position may be before them. */
  readonly #done = new Map<number, Stored | undefined>();
  /** Objects whose messages were being deleted when a pass failed. */
  readonly #doubtful = new Map<number, Stored>();
  /** The creation time of the stream to which these sequence numbers belong. */
  #created: string | undefined;
  /** Messages before this place were gone at the last pass. */
  #first = 0;
  /** The position of the slowest consumer at the last pass. */
  #passed = 0;
  /** While the topic has no group: messages up to this place wait for one, or are deleted. */
  #spared: number;
  /** The last place at the time when this process has removed a consumer. */
  #removedAt = 0;
  /** Whether a later pass may find something. */
  #isDue = false;
  #running: Promise<unknown> = Promise.resolve();
  #timer: Timer | undefined;
  #delay = 0;
  /** The permission that the last pass has lacked. */
  #denial: ClusterError | undefined;
  #isClosed = false;

  constructor(options: TrimmerOptions, created?: string) {
    this.#options = options;
    this.#created = created;
    this.#spared = options.cameAfter ?? Infinity;
  }

  /** Removes a consumer. The next pass deletes what only it has needed. */
  async removeConsumer(group: string): Promise<void> {
    const { layout, topic, cameAfter } = this.#options;
    const stream = await layout.info(topic);
    if (stream && cameAfter === undefined) await layout.vacate(topic, stream);
    await layout.removeGroup(topic, group);
    this.#created ??= stream?.created;
    this.#removedAt = stream?.state.last_seq ?? 0;
    if (cameAfter === undefined) this.#spared = 0;
  }

  /**
   * The own consumer has acknowledged messages; `losses` is how often its connection has broken by now. Objects go at once, and are
   * returned as by `take`. Other messages wait a moment, and go together.
   */
  async takeAfter(acknowledged: readonly Held[], losses: number): Promise<readonly Stored[]> {
    for (const held of acknowledged)
      if (held.losses === losses) this.#done.set(held.place, held.hasObject ? held : undefined);
    const objects = acknowledged.filter(({ hasObject }) => hasObject);
    if (objects.length > 0) return this.take(objects);
    this.soon();
    return [];
  }

  /** The last pass of a reader. It also returns the objects that producers have left to readers. */
  async takeLast(): Promise<readonly Stored[]> {
    const { layout, topic } = this.#options;
    await this.stop();
    const taken = await this.take();
    const spent = await layout.spent(topic).catch(() => []);
    // Two passes may have met the same message.
    const recorded = new Set(spent.map(({ place }) => place));
    return [...taken.filter(({ place }) => !recorded.has(place)), ...spent].sort((a, b) => a.place - b.place);
  }

  /** The server was away. It may have lost acknowledgements, or given the same sequence numbers to other messages. */
  forget(): void {
    this.#done.clear();
  }

  /** Plans a pass in the background. */
  soon(): void {
    const delay = this.#options.group === undefined ? delays.producer : delays.reader;
    this.#isDue = true;
    if (this.#timer === undefined || this.#delay > delay) this.#schedulePass(delay);
  }

  /**
   * Returns the objects of the deleted messages, which the caller must remove. After an error, a later pass goes on.
   * Objects that were just `acknowledged` are also returned if another pass was faster, which may not have removed them.
   */
  async take(acknowledged: readonly Stored[] = []): Promise<readonly Stored[]> {
    const taken = new Map<number, Stored>();
    const keep: Remove = (objects) => objects.forEach((object) => taken.set(object.place, object));
    if (await this.#pass(keep)) keep(acknowledged.filter(({ place }) => place < this.#first));
    return [...taken.values()].sort((a, b) => a.place - b.place);
  }

  /**
   * Leaves the objects to the readers. Returns how many messages the slowest consumer has not acknowledged, or wait for the first group, if known.
   * @throws ClusterError `unauthorized`, because a full topic would never get space
   */
  async leave(): Promise<number | undefined> {
    const survey = await this.#pass(undefined);
    if (this.#denial !== undefined) throw this.#denial;
    if (survey?.consumers.length === 0 && !labelOf(survey.stream.config).keep) return survey.stream.state.messages;
    return survey && Math.max(0, ...survey.consumers.map((one) => waitingFor(one, survey.stream).most));
  }

  /** Ends the passes in the background. Returns whether another one was due. */
  async stop(): Promise<boolean> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#running;
    return this.#isDue;
  }

  #schedulePass(delay: number): void {
    this.#timer?.cancel();
    if (this.#isClosed) return;
    this.#delay = delay;
    this.#timer = this.#options.nats.clock.after(delay, () => {
      this.#timer = undefined;
      const { remover, group } = this.#options;
      // A producer stays one pass behind, so that readers come first, which can remove objects at once.
      void this.#pass(remover?.(), group === undefined ? this.#passed : Infinity);
    });
  }

  /** One pass at a time. Without `remove`, objects are left to the readers. Undefined: it has failed. */
  #pass(remove: Remove | undefined, upTo = Infinity): Promise<Survey | undefined> {
    const pass = this.#running.then(async () => {
      this.#isDue = false;
      this.#denial = undefined;
      const survey = await this.#trim(remove, upTo).catch((error: unknown) => {
        if (error instanceof ClusterError && error.code === 'unauthorized') this.#denial = error;
        return this.#options.nats.warnOfRefusal(error);
      });
      const isLeft =
        this.#options.group === undefined ? survey !== undefined && mayShrink(survey) : this.#done.size > 0;
      this.#isDue ||= survey === undefined || isLeft;
      if (this.#isDue && this.#timer === undefined)
        this.#schedulePass(Math.min(Math.max(2 * this.#delay, delays.reader), delays.max));
      return survey;
    });
    return (this.#running = pass);
  }

  async #trim(remove: Remove | undefined, upTo: number): Promise<Survey | undefined> {
    const { layout, topic } = this.#options;
    const survey = await layout.survey(topic);
    if (survey === undefined) return undefined;
    const { stream, consumers } = survey;
    this.#options.surveyed?.(survey);
    if (stream.created !== this.#created) this.#beginAnew();
    this.#created = stream.created;
    this.#first = stream.state.first_seq;
    for (const place of this.#done.keys()) if (place < this.#first) this.#done.delete(place);
    this.#passed = passedBy(consumers, stream);
    const { keep } = labelOf(stream.config);
    if (keep) {
      this.forget();
      await this.#expire(keep, stream, Math.min(this.#passed, upTo), remove);
    } else if (consumers.some(isGroup)) {
      await this.#deleteUpTo(this.#first, Math.min(this.#passed, upTo), remove);
      await this.#deleteAhead(survey, remove);
    } else await this.#deleteUnlessWaiting(survey, remove);
    await this.#recheckInterruptedDeletions(remove);
    return survey;
  }

  /** The server has made the stream anew, and gives the same sequence numbers to other messages. */
  #beginAnew(): void {
    this.forget();
    this.#spared = this.#options.cameAfter === undefined ? Infinity : 0;
    this.#removedAt = 0;
  }

  /** For a topic without a group. */
  async #deleteUnlessWaiting(survey: Survey, remove: Remove | undefined): Promise<void> {
    const { layout, topic, group } = this.#options;
    const isReading = group !== undefined && survey.consumers.some(({ name }) => name === layout.group(topic, group));
    const last = Math.min(this.#passed, isReading ? Infinity : this.#removedAt);
    await this.#deleteUpTo(Math.max(this.#first, this.#spared + 1), last, remove);
    this.#spared = Math.max(this.#spared, last);
    for (const place of this.#done.keys()) if (place <= this.#spared) this.#done.delete(place);
    await this.#deleteAhead(survey, remove);
  }

  /** Deletes what the own consumer has acknowledged ahead of its position, if all others have passed it. */
  async #deleteAhead({ stream, consumers }: Survey, remove: Remove | undefined): Promise<void> {
    const { layout, topic, group } = this.#options;
    const others = consumers.filter(({ name }) => group === undefined || name !== layout.group(topic, group));
    const last = passedBy(others, stream);
    const ahead = [...this.#done.keys()].filter((place) => place <= last);
    for (let at = 0; at < ahead.length; at += chunk) {
      // The server may have been away during this pass.
      const some = ahead.slice(at, at + chunk).filter((place) => this.#done.has(place));
      await this.#delete(some, remove);
    }
  }

  /** Deletes the oldest messages up to `last` while they are too old, or the stream is too large. */
  async #expire(
    keep: Keep,
    { created, state: start }: StreamInfo,
    last: number,
    remove: Remove | undefined,
  ): Promise<void> {
    const { layout, topic } = this.#options;
    const isOld = (time: number): boolean => time + keep.ms <= wallClock();
    const isDue = ({ first_seq: first, first_ts: time, bytes }: typeof start): boolean =>
      first > 0 && first <= last && (bytes > keep.bytes || isOld(timeOf(time)));
    for (let state = start; isDue(state);) {
      const { first_seq: first } = state;
      const next = (length: number): number[] => Array.from({ length }, (_, at) => first + at);
      const mayBeMany = first + chunk - 1 <= last && isOld(timeOf(state.first_ts));
      const areMany = mayBeMany && isOld((await layout.timeAt(topic, first + chunk - 1)) ?? Infinity);
      const some = areMany ? [] : next(Math.min(page, last - first + 1));
      const messages = await Promise.all(some.map((place) => layout.message(topic, place)));
      let excess = state.bytes - keep.bytes;
      const expired = areMany ? next(chunk) : [];
      for (const message of messages) {
        // Another process may have deleted a missing one, whose bytes are in the excess.
        if (message === undefined || (excess <= 0 && !isOld(message.time.getTime()))) break;
        excess -= message.data.length + message.subject.length + overhead + paddingIn(message.header);
        expired.push(message.seq);
      }
      await this.#delete(expired, remove);
      const later = await layout.info(topic);
      if (later?.created !== created || later.state.first_seq === first) return;
      state = later.state;
    }
  }

  async #deleteUpTo(from: number, last: number, remove: Remove | undefined): Promise<void> {
    const { layout, topic } = this.#options;
    for (let first = Math.max(1, from); first <= last;) {
      const all = Array.from({ length: Math.min(chunk, last - first + 1) }, (_, at) => first + at);
      await this.#delete(all, remove);
      first += chunk;
      // Skips what has gone meanwhile, or long ago behind one slow event.
      if (first <= last) first = Math.max(first, (await layout.info(topic))?.state.first_seq ?? Infinity);
    }
  }

  /** Objects are noted before their messages go, and removed afterwards. */
  async #delete(all: readonly number[], remove: Remove | undefined): Promise<void> {
    const { layout, topic } = this.#options;
    const objects = await this.#objectsAmong(all);
    if (remove) for (const object of objects) this.#doubtful.set(object.place, object);
    else await layout.spend(topic, objects);
    await layout.removeAll(topic, all);
    for (const place of all) this.#done.delete(place);
    for (const { place } of objects) this.#doubtful.delete(place);
    if (objects.length > 0) remove?.(objects);
  }

  /** Asks the server only about messages that the own consumer has not seen. */
  async #objectsAmong(all: readonly number[]): Promise<Stored[]> {
    const objects: Stored[] = [];
    let next: Stored | undefined;
    let unknownFrom = 0;
    for (const place of all) {
      if (!this.#done.has(place) && place >= unknownFrom) {
        next = await this.#options.layout.nextObject(this.#options.topic, place);
        unknownFrom = (next?.place ?? Infinity) + 1;
      }
      const object = this.#done.get(place) ?? (next?.place === place ? next : undefined);
      if (object) objects.push(object);
    }
    return objects;
  }

  async #recheckInterruptedDeletions(remove: Remove | undefined): Promise<void> {
    const { layout, topic } = this.#options;
    for (const [place, object] of this.#doubtful) {
      const isGone = (await layout.nextObject(topic, place))?.place !== place;
      if (isGone && remove) remove([object]);
      else if (isGone) await layout.spend(topic, [object]);
      this.#doubtful.delete(place);
    }
  }
}

/** Whether a later pass of a producer may delete something. */
function mayShrink({ stream, consumers }: Survey): boolean {
  return stream.state.messages > 0 && (consumers.length > 0 || labelOf(stream.config).keep !== undefined);
}

/** The last place that none of these consumers needs. */
function passedBy(consumers: readonly ConsumerInfo[], stream: StreamInfo): number {
  return Math.min(stream.state.last_seq, ...consumers.map(positionOf));
}
