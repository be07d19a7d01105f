import { ClusterError } from '@muster/base';
import type { ChildAnswer, Inflow, Outflow, StreamAsk, ValueCodec } from '@muster/rexi';
import { addBallast, binaryIn, largeMemory } from '@muster/rexi';

/** The answer to a job: its head, and a packed value, rows or bytes. */
export interface ChildReply {
  readonly head: ChildAnswer;
  readonly body?: Uint8Array;
}

/** The coordinator's ends of the byte streams of one request. The job reads and writes them with asks, which set the pace. */
export class JobStreams {
  /** Those that the job reads. */
  outflows: readonly Outflow[] = [];
  /** Those that the job writes. */
  readonly inflows: Inflow[] = [];
  protected readonly codec: ValueCodec;
  /** The latest bytes of each outflow, in `largeMemory`. The next read shows that they have arrived. */
  readonly #sent: Map<Outflow, Uint8Array> = new Map();

  constructor(codec: ValueCodec) {
    this.codec = codec;
  }

  /** Never rejects. */
  async answer(ask: StreamAsk, body: Uint8Array): Promise<ChildReply> {
    try {
      if (ask.do === 'read') return await this.#read(this.outflows[ask.stream]);
      if (ask.do === 'write') return await this.#write(this.inflows[ask.stream], body, ask.isLast);
      if (ask.do === 'open') this.open(body);
      else this.outflows[ask.stream]?.release();
      return { head: { is: 'piece' } };
    } catch (error) {
      return { head: { is: 'error', error } };
    }
  }

  /** The request is over. */
  end(failure: Error | undefined): void {
    for (const outflow of this.outflows) outflow.release();
    for (const inflow of this.inflows) {
      if (failure === undefined) inflow.end();
      else inflow.fail(failure);
    }
  }

  /** The job has returned a value with streams. */
  protected open(_value: Uint8Array): void {
    const text = 'The result has a stream, which only a call to one job can take. Return a Blob, or yield chunks.';
    throw new ClusterError('not_serializable', text, { detail: 'result' });
  }

  /** All bytes of the stream have arrived. */
  protected written(inflow: Inflow): void {
    inflow.end();
  }

  async #read(outflow: Outflow | undefined): Promise<ChildReply> {
    if (outflow === undefined) throw new ClusterError('closed', 'The request of this stream is over.');
    const { chunks, isLast } = await outflow.next();
    const arrived = this.#sent.get(outflow);
    if (arrived !== undefined) largeMemory.release(arrived);
    const body = largeMemory.concat(chunks);
    this.#sent.set(outflow, body);
    addBallast(body.length);
    return { head: { is: 'piece', isLast }, body };
  }

  async #write(inflow: Inflow | undefined, packed: Uint8Array, isLast: boolean): Promise<ChildReply> {
    if (inflow === undefined) return { head: { is: 'left' } };
    const bytes = binaryIn(packed);
    addBallast(bytes.length);
    // A job in this process uses its memory again.
    const hasRoom = inflow.add(largeMemory.has(bytes) ? Buffer.from(bytes) : bytes);
    if (isLast) this.written(inflow);
    return { head: { is: isLast || hasRoom || (await inflow.wantsMore()) ? 'piece' : 'left' } };
  }
}
