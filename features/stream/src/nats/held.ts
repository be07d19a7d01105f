/**
 * The messages that a JetStream reader holds, and helpers to acknowledge them or give them back (NAK). A `place` is a
 * stream sequence number.
 */
import type { Delivery } from '../events.ts';
import { endsWithin } from '../stopping.ts';
import type { Note, Sent } from './attempts.ts';
import type { Nats } from './connection.ts';
import { timeOf, type TopicLayout } from './topic-layout.ts';

/** A message of the stream, with the subject that acknowledges it; empty if the server has forgotten to whom it was delivered. */
export interface Held extends Delivery, Sent {
  readonly reply: string;
  readonly hasObject: boolean;
  /** How often the connection had been lost when it came. */
  readonly losses: number;
  readonly came: number;
}

/** The consumer of a group. */
interface Consumer {
  readonly layout: TopicLayout;
  readonly topic: string;
  readonly group: string;
}

/** The subject on which a consumer takes requests. */
export function requestsTo({ layout, topic, group }: Consumer): string {
  return `$JS.API.CONSUMER.MSG.NEXT.${layout.stream(topic)}.${layout.group(topic, group)}`;
}

/** The subject on which a consumer takes acks for a sequence number. */
export function replyTo({ layout, topic, group }: Consumer, place: number, count: number): string {
  return `$JS.ACK.${layout.stream(topic)}.${layout.group(topic, group)}.1.${place}.${count}.0.0`;
}

export const ack = '+ACK';

export function nakAfter(ms: number): string {
  // The server takes a delay that is no whole number of 64 bits as none.
  const delay = Math.min(Math.round(ms * 1_000_000), 2 ** 62);
  return delay > 0 ? `-NAK ${JSON.stringify({ delay })}` : '-NAK';
}

/**
 * Sends `answer` for each message, and waits until the server has processed them. It does that in order, but later than
 * it answers a flush, so the last answer asks for a reply.
 */
export async function answerAll(nats: Nats, all: readonly Pick<Held, 'reply'>[], answer: string): Promise<void> {
  const last = all.at(-1);
  if (last === undefined) return;
  for (const { reply } of all.slice(0, -1)) nats.connection.send(reply, answer);
  await nats.call((connection) => connection.request(last.reply, answer));
}

/** Milliseconds for which a reader that closes waits for its notes. */
const notesTimeout = 2_000;

/** Gives messages back for a reader that closes, if need be before their notes are written: suspects are better than a wrong order. */
export async function nakInTime(nats: Nats, all: readonly Held[], ms: number, noted: Promise<unknown>): Promise<void> {
  const answer = (): Promise<void> => answerAll(nats, all, nakAfter(ms));
  const early = (await endsWithin(noted, notesTimeout, nats.clock)) ? [] : await Promise.allSettled([answer()]);
  await noted;
  if (early[0]?.status !== 'fulfilled') await answer().catch(nats.warnOfRefusal);
}

/**
 * Leaves out messages that the server has lost. It would count their acknowledgements for those that have their sequence numbers
 * now.
 */
export async function inPlace(
  layout: TopicLayout,
  topic: string,
  all: readonly Held[],
  lossesNow: () => number,
): Promise<readonly Held[]> {
  const stream = await layout.info(topic);
  if (stream === undefined) return [];
  const [created, first] = [timeOf(stream.created), timeOf(stream.state.first_ts)];
  const found: Held[] = [];
  // One by one, because each answer has the whole message.
  for (const held of all) {
    const { place, time, losses } = held;
    if (place > stream.state.last_seq) continue;
    // A server that was away may also have lost only the end of the stream.
    const isSure = losses === lossesNow() && time >= Math.max(created, first);
    const stored = isSure ? time : await layout.timeAt(topic, place);
    if (stored === undefined ? time >= created : stored === time) found.push(held);
  }
  return found;
}

export function noteOf(held: Held, step: Note['step'], ms?: number): Note {
  const { place, time, deliveries, attempt, isSuspect = false } = held;
  const next = step === 'handed back' ? { attempt, isSuspect } : { attempt: attempt + 1, isSuspect: step === 'begun' };
  return { place, time, deliveries, step, isDue: ms === 0, ...next };
}
