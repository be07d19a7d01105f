import { ProtocolError } from '@muster/base';
import { CloseCode } from '@muster/rexi';

/** Transfers a job's requests and their answers in chunks if they are too large for one message. The job sets the pace. */
export class ChunkedTransfers {
  readonly #arriving: Map<number, { bytes: number; readonly chunks: Uint8Array[] }> = new Map();
  readonly #leaving: Map<number, { readonly request: number; readonly rest: Uint8Array[] }> = new Map();
  #answers = 0;

  /** Keeps a piece of a request's head. @throws ProtocolError if it is none, or the head exceeds `max` bytes */
  add(request: number, chunk: unknown, max: number): void {
    const head = this.#arriving.get(request) ?? { bytes: 0, chunks: [] };
    if (!(chunk instanceof Uint8Array) || head.bytes + chunk.length > max)
      throw new ProtocolError(CloseCode.badMessage, 'The peer sent an invalid piece of a request of a job.');
    head.bytes += chunk.length;
    head.chunks.push(chunk);
    this.#arriving.set(request, head);
  }

  /** Returns the head that has arrived, and forgets it. */
  take(request: number): Uint8Array {
    const { chunks = [] } = this.#arriving.get(request) ?? {};
    this.#arriving.delete(request);
    return Buffer.concat(chunks);
  }

  /** Keeps an answer until the job has fetched it. Returns its number. */
  offer(request: number, head: Uint8Array, body: Uint8Array): number {
    this.#answers += 1;
    this.#leaving.set(this.#answers, { request, rest: body.length === 0 ? [head] : [head, body] });
    return this.#answers;
  }

  /** The next bytes of an answer, at most `max`. Undefined: there are none. */
  next(answer: number, max: number): Uint8Array | undefined {
    const { rest = [] } = this.#leaving.get(answer) ?? {};
    const first = rest.shift();
    if (first !== undefined && first.length > max) rest.unshift(first.subarray(max));
    if (rest.length === 0) this.#leaving.delete(answer);
    return first?.subarray(0, max);
  }

  /** The job has cancelled the request. */
  drop(request: number): void {
    this.#arriving.delete(request);
    for (const [answer, kept] of this.#leaving) if (kept.request === request) this.#leaving.delete(answer);
  }
}
