/** Tracks the open consumers of this process, and reports the lag of their groups to the dashboard and the metrics. */
import { shared } from '@muster/metrics';
import { systemClock, within } from '@muster/base';

/** The part of a consumer that the lag reports need. */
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
  /**
   * Events that the whole group has not acknowledged. Undefined: the broker does not answer. For groups with the same name in
   * several event systems, it is the maximum.
   */
  readonly behind: number | undefined;
}

/** The consumers that have not reached the end of their topic, with their event systems. */
const opened: Map<OpenConsumer, object> = new Map();
let isObserved = false;

export function addConsumer(consumer: OpenConsumer, events: object): void {
  opened.set(consumer, events);
  if (!isObserved) shared.observed('muster_stream_events_behind', lags);
  isObserved = true;
}

export function removeConsumer(consumer: OpenConsumer): void {
  opened.delete(consumer);
}

function groupsOpen(): [OpenConsumer, ...OpenConsumer[]][] {
  const groups = new Map<unknown, [OpenConsumer, ...OpenConsumer[]]>();
  for (const consumer of opened.keys()) {
    const { topic, group } = consumer;
    const key = group === undefined ? consumer : JSON.stringify([topic, group]);
    if (groups.get(key)?.push(consumer) === undefined) groups.set(key, [consumer]);
  }
  return [...groups.values()];
}

/** Milliseconds to wait for a broker's answer. */
const patience = 5_000;

function behindOf(consumer: OpenConsumer): Promise<number | undefined> {
  return within(consumer.behind(), { ms: patience, clock: systemClock }).catch(() => undefined);
}

/** Each event system is asked, since only its broker knows whether it is the same as another. */
async function maxBehind(members: readonly OpenConsumer[]): Promise<number | undefined> {
  const oneOfEach = new Map(members.map((member) => [opened.get(member), member]));
  const answers = (await Promise.all([...oneOfEach.values()].map(behindOf))).filter((one) => one !== undefined);
  return answers.length > 0 ? Math.max(...answers) : undefined;
}

/** Asks brokers how far behind the groups are that have a consumer in this process. */
export function consumerGroups(): Promise<ConsumerGroup[]> {
  return Promise.all(
    groupsOpen().map(async ([one, ...others]) => {
      return {
        topic: one.topic,
        group: one.group,
        consumers: 1 + others.length,
        behind: await maxBehind([one, ...others]),
      };
    }),
  );
}

/** The last answer for each group, and the groups whose answer is awaited. A silent broker holds up no other. */
const known = new WeakMap<OpenConsumer, number | undefined>();
const asked = new WeakSet<OpenConsumer>();

/**
 * The last known lag of each group. Metrics are read synchronously, so a broker's answer appears in the next scrape.
 */
function lags(): (readonly [topic: string, group: string, behind: number])[] {
  return groupsOpen().flatMap(([one, ...others]) => {
    if (!asked.has(one)) void ask(one, others);
    const behind = known.get(one);
    return behind === undefined ? [] : [[one.topic, one.group ?? '', behind] as const];
  });
}

async function ask(consumer: OpenConsumer, others: readonly OpenConsumer[]): Promise<void> {
  asked.add(consumer);
  known.set(consumer, await maxBehind([consumer, ...others]));
  asked.delete(consumer);
}
