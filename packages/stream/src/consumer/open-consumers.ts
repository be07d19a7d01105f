import { shared } from '@muster/metrics';
import { systemClock } from '@muster/base';

/** A consumer, as far as others in its process want to know it. */
export interface OpenConsumer {
  readonly topic: string;
  readonly group: string | undefined;
  behind(): Promise<number>;
}

/** Consumers of this process that share events. One without a group gets all of them, and so is alone. */
export interface ConsumerGroup {
  readonly topic: string;
  readonly group: string | undefined;
  readonly consumers: number;
  /** Events that the whole group has not acknowledged. Undefined: the broker does not answer. */
  readonly behind: number | undefined;
}

/** Those that have not reached the end of their topic. */
const opened: Set<OpenConsumer> = new Set();
let isObserved = false;

export function addConsumer(consumer: OpenConsumer): void {
  opened.add(consumer);
  if (!isObserved) shared.observed('muster_stream_events_behind', lags);
  isObserved = true;
}

export function removeConsumer(consumer: OpenConsumer): void {
  opened.delete(consumer);
}

/** Asks brokers how far behind the groups are that have a consumer in this process. */
export function consumerGroups(): Promise<ConsumerGroup[]> {
  const groups = new Map<unknown, OpenConsumer[]>();
  for (const consumer of opened) {
    const { topic, group } = consumer;
    const key = group === undefined ? consumer : JSON.stringify([topic, group]);
    groups.set(key, [...(groups.get(key) ?? []), consumer]);
  }
  return Promise.all(
    Array.from(groups.values(), async (consumers) => {
      const [one] = consumers as [OpenConsumer];
      const behind = await one.behind().catch(() => undefined);
      return { topic: one.topic, group: one.group, consumers: consumers.length, behind };
    }),
  );
}

/** An answer that takes longer than this is none, in ms. */
const patience = 5_000;
let known: readonly ConsumerGroup[] = [];
/** When brokers were asked, as long as one of them has not answered. */
let askedAt: number | undefined;

/** Metrics are read at once, and brokers answer later: what they say is part of the next page. */
function lags(): (readonly [topic: string, group: string, behind: number])[] {
  if (systemClock.now() - (askedAt ?? Infinity) > patience) known = [];
  if (askedAt === undefined && opened.size > 0) void ask();
  const isOpen = (one: ConsumerGroup): boolean =>
    [...opened].some(({ topic, group }) => topic === one.topic && group === one.group);
  return known
    .filter(isOpen)
    .flatMap(({ topic, group = '', behind }) => (behind === undefined ? [] : [[topic, group, behind]]));
}

async function ask(): Promise<void> {
  askedAt = systemClock.now();
  known = await consumerGroups();
  askedAt = undefined;
}
