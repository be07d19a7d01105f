/** The options of a `StreamProducer`, and their validation. */
import { aFunction, anInteger, anObject, aText, checkOptions, ClusterError, isObject } from '@muster/base';
import type { Clock, Entropy, Rule, Rules } from '@muster/base';
import type { Store } from '@muster/store';
import { aClock, amountOf, anAmount, aPublisher, aStore, aSyncFunction, mustBe, snapshotOf } from '../arguments.ts';
import type { Publisher, TopicSettings } from '../events.ts';
import type { Batch } from './outbox.ts';

/** Options of `new StreamProducer`. */
export interface StreamProducerOptions extends TopicSettings {
  /** The event system. It stays open when the producer is closed. */
  readonly publisher: Publisher;
  /**
   * The producer succeeds the last one with this name, which then no longer keeps a topic open. Default: it succeeds one without a name
   * that has left, or has been dead for 30 s.
   */
  readonly name?: string | undefined;
  /** Keeps the values that are too large for an event. Without a store all values are sent inside events. */
  readonly store?: Store | undefined;
  /** Stores of single topics, instead of `store`. */
  readonly stores?: Readonly<Record<string, Store>> | undefined;
  /** Bytes up to which a value is sent inside its event; larger ones go to the store. Default 16,384. */
  readonly inlineUpTo?: number | undefined;
  /** Events leave together: when there are `count` (1,000) or `bytes` (1 MiB) of them, or `ms` after the first (0, the end of the tick). */
  readonly batch?: Partial<Batch> | undefined;
  /** Size limit of the events of a topic that wait to be published, in bytes. Default 64 MiB. */
  readonly room?: number | undefined;
  /**
   * Milliseconds for which events are published again in each outage of the event system. Afterwards `send` fails; whether the event was
   * accepted is then unknown. `close` gives up when no event was accepted for so long, or for 5 s if that is more, also if the topic is
   * only full. So does `send` if the full topic has no consumer, or a group without one has filled it. With `Infinity` they wait. Default 60,000.
   */
  readonly patience?: number | undefined;
  /**
   * Milliseconds after which a value is removed from its store if the event system stores no events: nobody knows then who has read it.
   * `close` waits for that. With `Infinity` the values are left to the `ttl` of their store. Default 60,000.
   */
  readonly lease?: number | undefined;
  /** Sends only the values for which this returns true. Nothing is stored of the others. A promise is refused. */
  readonly filter?: ((value: unknown, metadata: unknown, topic: string) => boolean) | undefined;
  /**
   * Makes one value of those that leave together, as `batch` says; `bytes` counts only if it is given. It gets copies of plain
   * data. Its result is one value: if that cannot be sent, the `send` of each of them fails. Their metadata is merged; of a field that
   * several have, the last counts. Metadata without fields, such as a string or a list, replaces what came before. The event has the
   * `id` of its only value, or a hash of the ids if each of its values has one; otherwise a unique id.
   */
  readonly aggregate?: ((values: readonly unknown[], topic: string) => unknown) | undefined;
  readonly clock?: Clock | undefined;
  readonly entropy?: Entropy | undefined;
}

const someBytes: Rule = anAmount('bytes');
const aTime: Rule = anAmount('milliseconds');
const texts: Rule = {
  holds: (value) => Array.isArray(value) && value.every((each) => aText.holds(each)),
  is: 'a list of names',
};

const rules: Rules<StreamProducerOptions> = {
  publisher: aPublisher,
  name: aText,
  store: aStore,
  stores: {
    holds: (value) =>
      isObject(value) &&
      !(value instanceof Map) &&
      Object.values(value).every((each) => each === undefined || aStore.holds(each)),
    is: 'an object with a Store for each topic',
  },
  inlineUpTo: someBytes,
  batch: anObject,
  room: someBytes,
  patience: aTime,
  lease: aTime,
  filter: aSyncFunction,
  aggregate: aFunction,
  groups: texts,
  behind: anInteger(1),
  keep: anObject,
  clock: aClock,
  entropy: anObject,
};
const batchRules: Rules<Batch> = {
  count: anInteger(1),
  bytes: anInteger(1),
  ms: aTime,
};

const aLimit: Rule = { holds: (value) => typeof value === 'number' && value >= 0, is: 'a number that is 0 or more' };
const keepRules: Rules<NonNullable<TopicSettings['keep']>> = { ms: aLimit, bytes: aLimit };

/**
 * Validates a producer's options and returns a copy of them, since they are read again for each topic. @throws ClusterError
 * `bad_options`
 */
export function checked(options: StreamProducerOptions): StreamProducerOptions {
  checkOptions(options, rules, { of: 'a StreamProducer' });
  const { publisher, batch = {}, keep, groups, stores } = options;
  mustBe('publisher', publisher, aPublisher);
  checkOptions(batch, batchRules, { of: 'a StreamProducer', within: 'batch.' });
  checkOptions(keep ?? {}, keepRules, { of: 'a StreamProducer', within: 'keep.' });
  if (keep && keep.ms === undefined && keep.bytes === undefined)
    throw new ClusterError('bad_options', 'keep of a StreamProducer needs ms, bytes or both; got neither.');
  return {
    ...snapshotOf(options, rules),
    batch: { ...snapshotOf(batch, batchRules), ms: amountOf(batch.ms) ?? 0 },
    keep: keep && { ...keep },
    groups: groups && [...groups],
    stores: stores && { ...stores },
    inlineUpTo: amountOf(options.inlineUpTo),
    room: amountOf(options.room),
    patience: amountOf(options.patience),
    lease: amountOf(options.lease),
  };
}
