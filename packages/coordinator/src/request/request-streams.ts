import { messageOf } from '@muster/base';
import type { ByteStream, Inflow, ValueCodec } from '@muster/rexi';
import { Outflow, withInflows } from '@muster/rexi';
import { JobStreams } from '../session/job-streams.ts';

/** A request, as its streams see it. */
export interface StreamsOwner {
  /** Gets the result while its streams still flow. Absent: the request takes no such result. */
  readonly answerEarly: ((value: unknown) => void) | undefined;
  fail(code: 'cancelled', message: string, context: { readonly cause: unknown }): void;
}

/** The byte streams in the arguments and the result of a request. Trouble at the caller's end of one cancels the request. */
export class RequestStreams extends JobStreams {
  readonly #request: StreamsOwner;

  constructor(request: StreamsOwner, codec: ValueCodec, given: readonly ByteStream[] = []) {
    super(codec);
    this.#request = request;
    this.outflows = given.map((stream) => new Outflow(stream));
    for (const outflow of this.outflows)
      outflow.onError = (cause) =>
        request.fail('cancelled', `A stream in the arguments has failed: ${messageOf(cause)}`, { cause });
  }

  /** Whether bytes have flowed, which another attempt would lack or repeat. */
  get wereUsed(): boolean {
    return this.inflows.length > 0 || this.outflows.some(({ wasRead }) => wasRead);
  }

  protected override open(packed: Uint8Array): void {
    const { answerEarly } = this.#request;
    if (answerEarly === undefined) return super.open(packed);
    const value = withInflows(this.inflows, () => this.codec.large().unpack(packed));
    for (const inflow of this.inflows)
      inflow.onLeft = (cause) => {
        if (this.inflows.every(({ isOver }) => isOver))
          this.#request.fail('cancelled', 'The reader of the result has left.', { cause });
      };
    answerEarly(value);
  }

  /** The last stream ends with the request, so that its reader learns if the job fails after all. */
  protected override written(inflow: Inflow): void {
    if (this.inflows.some((other) => other !== inflow && !other.isOver)) inflow.end();
  }
}
