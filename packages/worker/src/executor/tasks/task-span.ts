// The tracing span of a job in its executor, and the trace context that the job passes on to its requests.

import type { Carrier } from '@muster/base';
import {
  activeContext,
  carrierOf,
  isUntraced,
  orUndefined,
  queueAttributes,
  remoteContext,
  rpcAttributes,
  Span,
  wallClock,
} from '@muster/base';
import type { Queued, Trace, ValueCodec } from '@muster/rexi';
import { isOwnName, shownName, verdictOf } from '@muster/rexi';
import type { RunnableJob } from '../host.ts';
import type { FromExecutor, Traced } from '../../wire/messages.ts';
import { outside } from '../job-contexts.ts';

/** The facts about a job that its span shows. */
interface Facts {
  readonly ref: string;
  readonly node: string;
  readonly trace: Trace | undefined;
  readonly traced: Traced | undefined;
  readonly queued: Queued | undefined;
}

/** Starts the tracing span of a job, which is the parent of the job's own spans. Undefined: the job is Muster's own. */
export function startSpan(job: RunnableJob, { ref, node, trace, traced, queued }: Facts): Span | undefined {
  // Only the warm-up has no reference. A reminder runs the user's code.
  if (ref === '' || job.kind?.isOwn || (isOwnName(job.name) && !job.name.endsWith('.$remind'))) return undefined;
  const name = shownName(job.name);
  const parent = remoteContext({ ...trace, ...(traced?.baggage && { baggage: traced.baggage }) });
  const since = queued?.addedAt ?? traced?.arrivedAt;
  const common = {
    'muster.node': node,
    'muster.ref': ref,
    'muster.wait_ms': since && Math.max(0, wallClock() - since),
  };
  if (queued === undefined) return new Span(name, 'server', parent, { ...rpcAttributes(name), ...common });
  const { queue, id, attempt } = queued;
  const attributes = { ...queueAttributes('process', queue, name, id), ...common, 'muster.attempt': attempt };
  return new Span(`process ${queue}`, 'consumer', parent, attributes);
}

/** Ends the span outside the job's context, since an exporter may start timers and requests that are no leftovers. */
export function endSpan(span: Span, outcome: FromExecutor, isQueued: boolean, codec: ValueCodec): void {
  if (outcome.type === 'failed' && span.isRecording) {
    const { code, detail, message, error } = outcome;
    const thrown = orUndefined(() => codec.unpack(error));
    if (verdictOf({ code, detail, thrown, isQueued }) === 'failed') span.fail(code, message, thrown);
  }
  outside(() => span.end());
}

/** The span to which a request or message of the job belongs. Without a tracer, the job passes on what it got. */
export function carrierFrom({ trace, traced }: Pick<Facts, 'trace' | 'traced'>): Carrier | undefined {
  if (isUntraced()) return undefined;
  const { traceparent, tracestate } = trace ?? {};
  const inherited =
    traced && traceparent
      ? { traceparent, ...(tracestate && { tracestate }), ...(traced.baggage && { baggage: traced.baggage }) }
      : undefined;
  return carrierOf(activeContext()) ?? inherited;
}
