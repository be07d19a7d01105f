import { StreamConsumer } from '../src/consumer/stream-consumer.ts';
import type { DurablePublisher, Subscriber } from '../src/events.ts';
import { StreamProducer } from '../src/producer/stream-producer.ts';

/** A broker that keeps its data when it is killed. */
interface Broker {
  kill(signal: 'SIGKILL' | 'SIGTERM'): Promise<void>;
  revive(): Promise<void>;
  freeze(): Promise<void>;
  thaw(): void;
}

/** What happened to the events of one run. */
export interface RestartReport {
  /** Events that their producer knows to be accepted. */
  readonly accepted: number;
  /** Accepted events that no consumer has got. */
  readonly lost: number;
  /** Events that came before an earlier one of the same producer. */
  readonly early: number;
  readonly repeated: number;
  readonly restarts: number;
}

export interface RestartOptions {
  readonly broker: Broker;
  readonly open: () => Promise<DurablePublisher & Subscriber>;
  /** Events of each of the two producers. */
  readonly count: number;
  /** How often the broker is hurt. */
  readonly faults: number;
  /** Milliseconds between two faults. */
  readonly every: number;
}

const names = ['one', 'two'];

/** Sends events of two producers through a broker, which is killed, stopped and frozen in turn until all have arrived. */
export async function throughRestarts({
  broker,
  open,
  count,
  faults: max,
  every,
}: RestartOptions): Promise<RestartReport> {
  const events = await open();
  const reading = await open();
  const consumer = await StreamConsumer.open<number>({
    subscriber: reading,
    topic: 'numbers',
    group: 'a',
    attempts: 100,
  });
  const state = { isOver: false, restarts: 0 };
  const faults = (async () => {
    while (!state.isOver && state.restarts < max) {
      await new Promise((resolve) => setTimeout(resolve, every));
      if (state.isOver) return;
      state.restarts += 1;
      if (state.restarts % 3 === 0) {
        await broker.freeze();
        await new Promise((resolve) => setTimeout(resolve, 200));
        broker.thaw();
      } else {
        await broker.kill(state.restarts % 3 === 1 ? 'SIGKILL' : 'SIGTERM');
        await broker.revive();
      }
    }
  })();
  const producers = names.map(() => new StreamProducer({ publisher: events }));
  await Promise.all(producers.map((producer) => producer.open('numbers')));
  const accepted = names.map(() => new Set<number>());
  const sending = producers.map(async (producer, which) => {
    for (let first = 0; first < count; first += 500) {
      const numbers = Array.from({ length: Math.min(500, count - first) }, (_, at) => first + at);
      const metadata = { name: names[which] };
      await Promise.all(
        numbers.map((n) => producer.send('numbers', n, { metadata }).then(() => accepted[which]?.add(n))),
      );
    }
    await producer.close();
  });
  const seen = new Map(names.map((name) => [name, { numbers: new Set<number>(), last: -1 }]));
  let early = 0;
  let repeated = 0;
  for await (const event of consumer) {
    const { name } = event.metadata as { readonly name: string };
    const n = await event.get();
    const of = seen.get(name);
    if (of === undefined) throw new Error(`There is no producer ${name}.`);
    if (of.numbers.has(n)) repeated += 1;
    else if (n < of.last) early += 1;
    of.numbers.add(n);
    of.last = Math.max(of.last, n);
  }
  await Promise.all(sending);
  state.isOver = true;
  await faults;
  await consumer.close();
  await Promise.all([events.close(), reading.close()]);
  const lost = names.flatMap((name, which) =>
    [...(accepted[which] ?? [])].filter((n) => !seen.get(name)?.numbers.has(n)),
  );
  return {
    accepted: accepted.reduce((sum, { size }) => sum + size, 0),
    lost: lost.length,
    early,
    repeated,
    restarts: state.restarts,
  };
}
