// A job's ends of the byte streams of one request: of the one that it runs for, or of one that it makes. The job asks
// for all that travels, with one open ask for each stream. See PROTOCOL.md, section 4.10.

import { within } from '@muster/base';
import type { ByteStream, ChildAnswer, ChildAsk, Clock, Inflow, ValueCodec } from '@muster/rexi';
import { addBallast, binaryHead, HEADER, largeMemory, Outflow } from '@muster/rexi';
import { joinLarge, splitAsk } from './chunks.ts';

export interface StreamsPort {
  readonly codec: ValueCodec;
  ask(operation: 'ask' | 'ask-aside' | 'wait-for-client' | 'go-on', payload: Uint8Array): Promise<Uint8Array>;
  /** With it, a job whose caller is slow lends its slot. */
  readonly clock?: Clock;
}

/**
 * How long reads and writes wait before their job lends its slot, in ms: all of them together, since a slow client may never pause
 * for long, and each one. The other end may be a job that needs a slot.
 */
const lendsAfterMs = { total: 100, each: 5 };

const empty = new Uint8Array(0);
const header = Uint8Array.of(HEADER);
const nothing = (): void => undefined;

export class ByteStreams {
  readonly #port: StreamsPort;
  readonly #request: number;
  #inflows: readonly Inflow[] = [];
  #outflows: readonly Outflow[] = [];
  #failure: Error | undefined;
  #waitedMs = 0;
  /** The reads and writes that have taken long, and have no answer yet. */
  #slowAsks = 0;

  constructor(port: StreamsPort, request: number) {
    this.#port = port;
    this.#request = request;
  }

  /** Whether the job waits for a slow caller. */
  get isWaiting(): boolean {
    return this.#slowAsks > 0 && this.#failure === undefined;
  }

  /** Fetches bytes as the job reads them. Resolves when each stream has ended or failed, or was left. */
  async receive(inflows: readonly Inflow[]): Promise<void> {
    this.#inflows = inflows;
    if (this.#failure !== undefined) return this.close(this.#failure);
    await Promise.all(inflows.map((inflow, stream) => this.#fetch(inflow, stream).catch((e: Error) => inflow.fail(e))));
  }

  /**
   * Sends these streams once `announced` has resolved. Resolves when each has ended, or was left by its reader.
   * @throws the error of a stream
   */
  async send(streams: readonly ByteStream[], announced: Promise<unknown>): Promise<void> {
    this.#outflows = streams.map((stream) => new Outflow(stream));
    if (this.#failure !== undefined) this.close(this.#failure);
    const failed = new Promise((_, reject) => {
      for (const outflow of this.#outflows) outflow.onError = reject;
    });
    const sent = announced.then(() => Promise.all(this.#outflows.map((outflow, at) => this.#deliver(outflow, at))));
    await Promise.race([sent, failed]);
  }

  /** Sends the job's own result ahead of its streams. A durable actor saves its state before an `ask`, as before a reply. */
  async open(result: Uint8Array, isOfActor: boolean): Promise<void> {
    await this.#ask({ do: 'open', request: 0 }, [result], isOfActor ? 'ask' : 'ask-aside');
  }

  /** Ends what is still open. A reader gets this error. */
  close(error: Error): void {
    this.#failure ??= error;
    for (const inflow of this.#inflows) inflow.fail(error);
    for (const outflow of this.#outflows) {
      outflow.onError?.(error);
      outflow.release();
    }
  }

  async #fetch(inflow: Inflow, stream: number): Promise<void> {
    const request = this.#request;
    const left = new Promise<undefined>((resolve) => {
      inflow.onLeft = () => {
        this.#ask({ do: 'release', request, stream }).catch(nothing);
        resolve(undefined);
      };
    });
    const fetchAll = async (): Promise<void> => {
      while (await inflow.wantsMore()) {
        const { head, body } = await this.#lending(this.#ask({ do: 'read', request, stream }));
        addBallast(body.length);
        inflow.add(body);
        if (head.is === 'piece' && head.isLast === true) inflow.end();
      }
    };
    await Promise.race([fetchAll(), left]);
  }

  async #deliver(outflow: Outflow, stream: number): Promise<void> {
    for (let isOver = false; !isOver;) {
      const { chunks, isLast } = await outflow.next();
      const bytes = chunks.reduce((sum, { length }) => sum + length, 0);
      const ask = { do: 'write', request: this.#request, stream, isLast } as const;
      const { head } = await this.#lending(this.#ask(ask, [header, binaryHead(bytes), ...chunks]));
      isOver = isLast || head.is === 'left';
    }
    outflow.release();
  }

  async #lending<T>(answer: Promise<T>): Promise<T> {
    const { clock } = this.#port;
    if (clock === undefined) return answer;
    const began = clock.now();
    const ms = Math.max(lendsAfterMs.each, lendsAfterMs.total - this.#waitedMs);
    const early = await within(answer, { ms, clock });
    this.#waitedMs += clock.now() - began;
    if (early !== undefined) return answer;
    // If the node has too many waiting jobs, this one keeps its slot.
    const isLent = await this.#port.ask('wait-for-client', empty).then(Boolean, nothing);
    this.#slowAsks += 1;
    await answer.catch(nothing);
    this.#slowAsks -= 1;
    if (isLent === true) await this.#port.ask('go-on', empty);
    return answer;
  }

  async #ask(
    ask: ChildAsk,
    body: readonly Uint8Array[] = [],
    operation: 'ask' | 'ask-aside' = 'ask-aside',
  ): Promise<{ head: ChildAnswer; body: Uint8Array }> {
    const { codec } = this.#port;
    const payload = joinLarge(codec.pack(ask), body);
    const answer = splitAsk(await this.#port.ask(operation, payload));
    largeMemory.release(payload);
    const head = codec.unpack(answer.head) as ChildAnswer;
    if (head.is === 'error') throw head.error;
    return { head, body: answer.body };
  }
}
