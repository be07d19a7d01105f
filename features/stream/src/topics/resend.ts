/** Sends dead letters back to their original topic, for the command `muster topics`. */
import { encodeName, isObject, systemClock, systemEntropy, within, type Clock } from '@muster/base';
import { findStore, IdSource, ObjectRef, refHook, storeCodec, StoreError, storeNameOf } from '@muster/store';
import { decodeName, type Topics } from '../brokers.ts';
import { deadLetterGroup, deadLetterTopic, type DeadLetter } from '../consumer/dead-letters.ts';
import type { Delivery, Message, Subscription } from '../events.ts';
import { decodeFrame, encodeFrame, keysIn, type PackedEvent } from '../frame.ts';
import { unbound } from '../unbound.ts';

export interface ResendOptions {
  /** Only the letters of this group. */
  readonly group?: string | undefined;
  /** The maximum number of letters to send. */
  readonly limit?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly clock?: Clock | undefined;
}

/** The outcome of resending the dead letters. `resend` fills it in as it goes, so it is right after an error too. */
export interface Resent {
  sent: number;
  /** By the reason: how many stay among the dead letters. */
  readonly stayed: Map<string, number>;
}

/** Milliseconds without a letter after which the rest must be with another consumer. */
const patience = 5_000;
const codec = storeCodec(refHook(unbound));

/**
 * Sends the dead letters that wait now to their topic again, with their ids and metadata. A letter is acknowledged after its event was
 * accepted. This is no producer of the topic: it neither ends it nor keeps it open.
 */
export async function resend(events: Topics, topic: string, tally: Resent, options: ResendOptions = {}): Promise<void> {
  const { group, limit = Infinity, signal, clock = systemClock } = options;
  const dead = await events.describe(deadLetterTopic(topic));
  const waiting = dead?.groups.find((one) => one.group === deadLetterGroup)?.behind ?? 0;
  if (waiting === 0) return;
  const groups = (await events.describe(topic))?.groups.map((one) => one.group) ?? [];
  const stay = (reason: string, count = 1): void =>
    void tally.stayed.set(reason, (tally.stayed.get(reason) ?? 0) + count);
  const producer = new IdSource(systemEntropy).next();
  const letters = await events.subscribe(deadLetterTopic(topic), { group: deadLetterGroup });
  try {
    // Letters that stay are held until the end, so that each comes once.
    for (let left = waiting; left > 0 && tally.sent < limit; left -= 1) {
      const delivery = signal?.aborted ? undefined : await next(letters, clock, signal);
      if (delivery === undefined) return signal?.aborted ? undefined : stay('another consumer has them', left);
      const found = opened(delivery);
      if (group !== undefined && found?.letter?.group !== group) continue;
      const event = found
        ? (objectionTo(found, groups) ?? (await withOwnValue(found.event, signal)))
        : 'they are no events';
      if (typeof event === 'string') {
        stay(event);
        continue;
      }
      const number = tally.sent + 1;
      const bytes = encodeFrame({ producer, first: number, isEnd: false, events: [event] });
      let unsent: readonly Message[] = [];
      const unread = await events
        .publish(topic, [{ bytes, number, hasObject: event.isKey }], {
          producer,
          signal,
          onUnsent: (rest) => (unsent = rest),
        })
        .finally(() => drop(unsent));
      await drop(unread);
      if (unread.length > 0) return stay('the topic has no group', left);
      tally.sent += 1;
      await remove(letters, (await letters.acknowledge?.([delivery])) ?? []);
    }
  } finally {
    await remove(letters, await letters.close());
  }
}

async function next(
  letters: Subscription,
  clock: Clock,
  signal: AbortSignal | undefined,
): Promise<Delivery | undefined> {
  const found = await within(letters.read(1), { ms: patience, clock, signal, holdsProcess: true });
  return found?.[0];
}

interface Opened {
  /** As it was first sent, but with the letter's copy of a stored value. */
  readonly event: PackedEvent;
  /** Undefined: the event was too large to carry one. */
  readonly letter: DeadLetter | undefined;
}

/** Undefined: no producer has sent what this letter holds. */
function opened({ bytes }: Delivery): Opened | undefined {
  try {
    const [event] = decodeFrame(bytes).events;
    const letter: unknown = event?.metadata && codec.decode(Buffer.from(event.metadata), true);
    if (event === undefined || !isLetter(letter)) return event && { event, letter: undefined };
    const metadata = letter.metadata === undefined ? undefined : codec.encode(letter.metadata);
    return letter.id === '' ? undefined : { event: { ...event, metadata }, letter };
  } catch {
    return undefined;
  }
}

function isLetter(metadata: unknown): metadata is DeadLetter {
  return isObject(metadata) && ['id', 'attempts', 'error'].every((field) => field in metadata);
}

function objectionTo({ event, letter }: Opened, groups: readonly string[]): string | undefined {
  if (groups.length === 0) return 'the topic has no group';
  const group = letter?.group;
  // A very long name is listed in its short form.
  if (group !== undefined && !groups.includes(group) && !groups.includes(decodeName(encodeName(group))))
    return `the group "${group}" is gone`;
  const isEmpty = !event.isKey && Buffer.compare(event.body, codec.encode(undefined)) === 0;
  // Only the text tells such a letter from one whose value was `undefined`.
  return isEmpty && letter?.error.includes('(its value is not there any more') ? valueIsGone : undefined;
}

const valueIsGone = 'their values are gone';

/**
 * Gives the event its own copy of a stored value, since the letter's object is removed with the letter. A string says
 * why that is impossible.
 */
async function withOwnValue(event: PackedEvent, signal: AbortSignal | undefined): Promise<PackedEvent | string> {
  if (!event.isKey) return event;
  const key = Buffer.from(event.body).toString();
  const name = storeNameOf(key);
  if (name === undefined) return 'the keys of their values name no store';
  const [store, options] = [await findStore(name), signal ? { signal } : {}];
  const bytes = await store.bytes(key, options).catch((error: unknown) => {
    if (!(error instanceof StoreError && ['missing', 'evicted'].includes(error.code))) throw error;
  });
  return bytes ? { ...event, body: Buffer.from((await store.putEncoded(bytes, options)).key) } : valueIsGone;
}

async function remove(letters: Subscription, over: readonly Delivery[]): Promise<void> {
  await drop(over);
  await letters.removed?.(over).catch(() => {}); // Otherwise another reader removes them again.
}

async function drop(messages: readonly { readonly bytes: Uint8Array }[]): Promise<void> {
  await Promise.all(messages.flatMap(({ bytes }) => keysIn(bytes)).map((key) => new ObjectRef(key, unbound).drop()));
}
