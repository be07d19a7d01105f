import { ClusterError } from '@muster/base';
import { valueExpected } from '@muster/rexi';
import { parseCarried } from './carried.ts';
import type { HoldToken } from './hold-token.ts';

/*
 * Keeps the owned and borrowed objects of a request from expiring in transit. A job releases the owned and borrowed objects that
 * it was given. So they go to one job at a time: they are in one message of one open request, whose next attempt starts only when
 * the last one is dead, and has neither released them nor passed them on.
 */

/** The pins of open requests, by the texts of their objects. */
const open = new Map<string, TransferPin>();

/** Accompanies the owned and borrowed objects of one message. While its request is open, they do not expire. @internal */
export class TransferPin {
  /** The texts that they were sent as. */
  readonly texts: readonly string[];
  /** The handles that this pin renews. Empty: another process renews them. */
  readonly #held: readonly HoldToken<unknown>[];
  #stops: (() => void)[] = [];
  /** Whether a job has sent one of them back to this process, or on through it. */
  isPassedOn = false;

  constructor(texts: readonly string[], held: readonly HoldToken<unknown>[] = []) {
    this.texts = texts;
    this.#held = held;
  }

  /** @throws ClusterError `bad_options` if an object is in two of these messages, or in an open request */
  static assertSingle(pins: readonly TransferPin[], job: string): void {
    const seen = new Set<string>();
    for (const text of pins.flatMap(({ texts }) => texts)) {
      if (seen.has(text) || open.has(text))
        throw forOneJob(job, `${parseCarried(text)?.key ?? 'one'} is sent to a second one`);
      seen.add(text);
    }
  }

  /** Whether an open request has the object that was sent as this text. */
  static accompanies(text: string | undefined): boolean {
    return text !== undefined && open.has(text);
  }

  /** The object that was sent as this text has arrived here. */
  static arrived(text: string): void {
    const pin = open.get(text);
    if (pin === undefined) return;
    pin.isPassedOn = true;
    open.delete(text);
  }

  open(): void {
    for (const text of this.texts) open.set(text, this);
    this.#stops = this.#held.map((held) => held.keepSent());
  }

  /** Renews the holds now: a job that has died may have left them less time than the next attempt has to wait. */
  renew(): void {
    for (const held of this.#held) void held.renewSent();
  }

  /**
   * Called when the request's job has ended, with its error if any. If the job has received the objects, they cannot be
   * sent again.
   */
  concluded(error: { readonly code?: unknown; readonly cause?: unknown } | undefined): void {
    const { code } = (error?.cause ?? {}) as { readonly code?: unknown };
    // A job that turns out to give rows leaves them to the next request.
    if (error !== undefined && (error.code !== 'job_failed' || code === valueExpected)) return;
    for (const held of this.#held) held.giveAway('job');
  }

  /** May be called twice. */
  close(): void {
    for (const text of this.texts) if (open.get(text) === this) open.delete(text);
    for (const stop of this.#stops.splice(0)) stop();
  }
}

/** @internal */
export function forOneJob(job: string, wrong: string): ClusterError {
  const text = `An owned or borrowed object is for one job, but ${wrong}. Give each job a borrow of its own, in a scatter through parts.`;
  return new ClusterError('bad_options', text, { job });
}
