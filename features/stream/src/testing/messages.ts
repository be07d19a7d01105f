/** Types and helpers that the checks of `eventsSuite` share. */
import assert from 'node:assert/strict';
import { isDurable, type Delivery, type DurablePublisher, type Message, type Subscription } from '../events.ts';
import type { Publisher, Subscriber } from '../events.ts';

/** Both ends of an event system. They may be one object. */
export interface EventSystem {
  readonly publisher: Publisher;
  readonly subscriber: Subscriber;
}

/** A check of the suite: a sentence, and what must hold for an event system and a topic that nobody has used. */
export type Check = (sentence: string, body: (system: EventSystem, topic: string) => Promise<void>) => void;

/** Messages of one byte, numbered as their producer numbers them. */
export function messages(first: number, last: number, hasObject = false): Message[] {
  return Array.from({ length: last - first + 1 }, (_, at) => {
    const number = first + at;
    return { bytes: new Uint8Array([number % 256]), number, hasObject };
  });
}

export function bytesOf(all: readonly Pick<Message, 'bytes'>[]): number[] {
  return all.map(({ bytes }) => bytes[0] ?? -1);
}

/** Reads until there are this many. */
export async function take(subscription: Subscription, count: number): Promise<Delivery[]> {
  const found: Delivery[] = [];
  while (found.length < count) {
    const more = await subscription.read(count - found.length);
    assert.ok(more, `the subscription has ended after ${found.length} of ${count} messages`);
    found.push(...more);
  }
  return found;
}

export function durable({ publisher }: EventSystem): DurablePublisher {
  assert.ok(isDurable(publisher));
  return publisher;
}

/** Acknowledges, and tells which messages no reader needs any more. */
export async function acknowledge(subscription: Subscription, deliveries: readonly Delivery[]): Promise<number[]> {
  assert.ok(subscription.acknowledge);
  const over = await subscription.acknowledge(deliveries);
  await subscription.removed?.(over);
  return bytesOf(over);
}
