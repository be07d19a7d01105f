import type { Carrier, Clock, ClusterError, TraceContext } from '@muster/base';
import { carrierOf, rpcAttributes, Span } from '@muster/base';
import type { Part, PartAttempt } from './part.ts';

interface PartSpan {
  readonly span: Span;
  attempts: number;
  /** The error of its last failed attempt. Cleared when another attempt is sent or answers. */
  error: ClusterError | undefined;
}

/**
 * Creates the tracing spans of a request: a client span for each part, over all its attempts, and one around all parts
 * of a scatter.
 */
export class RequestSpans {
  /** The trace context that its casts carry. */
  readonly carrier: Carrier | undefined;
  readonly #job: string;
  readonly #span: Span;
  readonly #isSingle: boolean;
  readonly #clock: Clock;
  readonly #began: number;
  readonly #parts: Map<Part, PartSpan> = new Map();

  constructor(job: string, isSingle: boolean, parent: TraceContext, clock: Clock) {
    this.#job = job;
    this.#isSingle = isSingle;
    this.#clock = clock;
    this.#began = clock.now();
    this.#span = isSingle
      ? new Span(job, 'client', parent, rpcAttributes(job))
      : new Span(`scatter ${job}`, 'internal', parent, { 'muster.job': job });
    this.carrier = carrierOf(this.#span.context);
  }

  /** The part is cast for the first time. Returns the id of its span. Undefined: the trace is not sampled. */
  begin(part: Part): string | undefined {
    if (!this.#span.isRecording) return undefined;
    const span = this.#isSingle
      ? this.#span
      : new Span(this.#job, 'client', this.#span.context, rpcAttributes(this.#job));
    span.set({ 'muster.shard': part.spec.shard, 'muster.wait_ms': Math.round(this.#clock.now() - this.#began) });
    this.#parts.set(part, { span, attempts: 0, error: undefined });
    return span.id;
  }

  sent(attempt: PartAttempt): void {
    const known = this.#parts.get(attempt.part);
    known?.span.set({ 'muster.attempt': (known.attempts += 1) });
    this.answered(attempt);
  }

  /** Records the attempt's node and reference. If attempts race, the span names the winner. */
  answered(attempt: PartAttempt): void {
    const known = this.#parts.get(attempt.part);
    if (known === undefined) return;
    known.error = undefined;
    known.span.set({ 'muster.node': attempt.node.name, 'muster.ref': attempt.origin.ref });
  }

  failed({ part, node }: PartAttempt, error: ClusterError): void {
    const known = this.#parts.get(part);
    if (known === undefined) return;
    known.error = error;
    known.span.event('muster.attempt_failed', { 'muster.node': node.name, 'error.type': error.code });
  }

  over(part: Part): void {
    const known = this.#parts.get(part);
    if (known === undefined || this.#isSingle) return;
    this.#parts.delete(part);
    endSpan(known.span, known.error);
  }

  end(error: ClusterError | undefined): void {
    for (const part of this.#parts.keys()) this.over(part);
    endSpan(this.#span, error);
  }
}

/** Ends the span. Cancellation does not count as a failure. */
function endSpan(span: Span, error: ClusterError | undefined): void {
  if (error !== undefined && error.code !== 'cancelled')
    span.fail(error.code, error.text, error.code === 'job_failed' ? error.cause : error);
  span.end();
}
