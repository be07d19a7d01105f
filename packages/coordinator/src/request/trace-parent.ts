// Finds the parent span of a request, for tracing.
import type { Carrier, Trace, TraceContext } from '@muster/base';
import { activeContext, carrierOf, hasTracer, remoteContext } from '@muster/base';
import { isCarrier } from '@muster/rexi';

/** The parent of a request in a trace. */
export interface TraceParent {
  /** Undefined: this process has no tracer, and only passes the trace on. */
  readonly context: TraceContext | undefined;
  /** Undefined: the request begins a trace. */
  readonly carrier: Carrier | undefined;
}

/** The parent of a request that this process makes. The option `trace` wins over the active span. */
export function activeParent(trace: Trace | undefined): TraceParent | undefined {
  const active = activeContext();
  if (active === undefined) return undefined;
  const context = remoteContext(trace, active);
  return { context, carrier: carrierOf(context) };
}

/** The parent of a request that a job makes. Ignores the active span, which is a socket's or an unrelated caller's. */
export function remoteParent(trace: Trace | undefined, given: Carrier | undefined): TraceParent | undefined {
  const carrier = isCarrier(given) ? given : undefined;
  if (!hasTracer()) return carrier && { context: undefined, carrier };
  return (carrier ?? trace)?.traceparent === undefined
    ? undefined
    : { context: remoteContext(carrier ?? trace), carrier };
}
