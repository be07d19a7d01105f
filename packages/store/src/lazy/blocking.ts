import { receiveMessageOnPort, type MessagePort } from 'node:worker_threads';
import type { Clock } from '@muster/base';
import { messageOf } from '@muster/base';
import { StoreError, type StoreErrorCode } from '../errors.ts';

/*
 * Lets a thread block on a lazy value while a worker thread fetches it.
 *
 *     the thread that waits                        the thread that fetches
 *       | -- {number, ask} ------------------------> |
 *       |    Atomics.wait on the signal              |  read(ask)
 *       | <------------------------- {number, ...} - |
 *       | <------------- Atomics.add, Atomics.notify |
 */

interface BlockingRequest<Ask> {
  readonly number: number;
  readonly ask: Ask;
}

type BlockingReply =
  | { readonly number: number; readonly bytes: Uint8Array }
  | { readonly number: number; readonly code: StoreErrorCode; readonly detail: string | undefined };

/** The shared state of the two threads. Each gets one end of the channel, and the same signal. */
export interface BlockingLink {
  readonly port: MessagePort;
  /** A shared integer that counts answers. */
  readonly signal: Int32Array<SharedArrayBuffer>;
}

/** Fetches objects in another thread while this one is blocked. */
export class BlockingReader<Ask> {
  readonly #link: BlockingLink;
  readonly #clock: Clock;
  #last = 0;

  constructor(link: BlockingLink, clock: Clock) {
    this.#link = link;
    this.#clock = clock;
    link.port.unref();
  }

  /** @throws StoreError the error of the other thread; `timeout` after `ms` milliseconds */
  read(key: string, ask: Ask, ms: number): Uint8Array {
    const { port, signal } = this.#link;
    const number = ++this.#last;
    const end = this.#clock.now() + ms;
    port.postMessage({ number, ask } satisfies BlockingRequest<Ask>);
    for (;;) {
      // Read before the port is checked, so that an answer in between is not missed.
      const seen = Atomics.load(signal, 0);
      const reply = this.#takeReply(number);
      if (reply !== undefined) return bytesOf(reply, key);
      const left = end - this.#clock.now();
      if (left <= 0) throw new StoreError('timeout', { key, detail: `waited ${Math.round(ms)} ms` });
      Atomics.wait(signal, 0, seen, left);
    }
  }

  /** Returns the reply to request `number`, if it has arrived. Late replies to earlier requests are dropped. */
  #takeReply(number: number): BlockingReply | undefined {
    for (;;) {
      const { message } = (receiveMessageOnPort(this.#link.port) ?? {}) as { message?: BlockingReply };
      if (message === undefined || message.number === number) return message;
    }
  }
}

/** Answers a `BlockingReader` from a thread with a running event loop. */
export function serveBlocking<Ask>({ port, signal }: BlockingLink, read: (ask: Ask) => Promise<Uint8Array>): void {
  const sendReply = (reply: BlockingReply): void => {
    port.postMessage(reply, 'bytes' in reply ? [reply.bytes.buffer as ArrayBuffer] : []);
    Atomics.add(signal, 0, 1);
    Atomics.notify(signal, 0);
  };
  port.on('message', ({ number, ask }: BlockingRequest<Ask>) => {
    read(ask).then(
      // A copy, because a transferred buffer is lost here, and may contain more than the object.
      (bytes) => sendReply({ number, bytes: new Uint8Array(bytes) }),
      (error: unknown) => sendReply({ number, ...failureOf(error) }),
    );
  });
}

function bytesOf(reply: BlockingReply, key: string): Uint8Array {
  if ('bytes' in reply) return reply.bytes;
  throw new StoreError(reply.code, { key, detail: reply.detail });
}

function failureOf(error: unknown): { code: StoreErrorCode; detail: string | undefined } {
  if (error instanceof StoreError) return { code: error.code, detail: error.detail };
  return { code: 'lost', detail: messageOf(error) };
}
