// Carries W3C Trace Context from a caller to its jobs: validates the headers, converts them to the binary form in a
// cast, and derives the trace of each job.
import type { Carrier, Trace } from '@muster/base';
import type { Cast, CastTrace } from './message/message.ts';

export type { Trace };

const traceparent =
  /^(?:00-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}|(?!00|ff)[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(?:-[\x21-\x7e]{0,456})?)$/;
const member = /^[a-z\d][a-z\d_\-*/@]{0,255}=[\x20-\x2b\x2d-\x3c\x3e-\x7e]{0,255}[\x21-\x2b\x2d-\x3c\x3e-\x7e]$/;
const correlation = /^[^\p{C}\u2028\u2029]{1,128}$/u;

const maxMembers = 32;
/** Characters of a `tracestate` that a cast carries. */
const maxStateLength = 512;
/** The standard removes members with more characters first. */
const longMember = 128;

/** Whether it is a W3C `traceparent` of version 00, or of a later version with the same start. */
export function isTraceparent(value: unknown): value is string {
  return typeof value === 'string' && traceparent.test(value);
}

/** Whether it is a `tracestate`: at most 32 unique `key=value` members. */
export function isTracestate(value: unknown): value is string {
  if (typeof value !== 'string') return false;
  const members = membersOf(value);
  const keys = new Set(members.map((text) => text.slice(0, text.indexOf('='))));
  return members.length <= maxMembers && keys.size === members.length && members.every((text) => member.test(text));
}

function membersOf(state: string): string[] {
  // Without the lookbehind, a long run of spaces takes quadratic time.
  return state.split(',').flatMap((text) => text.replace(/^[ \t]+|(?<![ \t])[ \t]+$/g, '') || []);
}

/** Removes whole members until the rest fits, as the standard says: long ones first, then from the end. */
function shortened(state: string): string {
  if (state.length <= maxStateLength) return state;
  const members = membersOf(state);
  while (members.join().length > maxStateLength) {
    const long = members.findLastIndex(({ length }) => length > longMember);
    members.splice(long < 0 ? members.length - 1 : long, 1);
  }
  return members.join();
}

export function isCorrelationId(value: unknown): value is string {
  return typeof value === 'string' && correlation.test(value);
}

/** The bytes of baggage that the standard asks everybody to pass on. */
const maxBaggage = 8_192;

/** Whether it is a valid carrier. Carriers come from jobs and database rows, so they cannot be trusted. */
export function isCarrier(value: unknown): value is Carrier {
  const { traceparent: parent, tracestate = '', baggage = '' } = (value ?? {}) as Readonly<Record<string, unknown>>;
  return isTraceparent(parent) && typeof tracestate === 'string' && typeof baggage === 'string';
}

export function spanIn(carrier: Carrier): string {
  return carrier.traceparent.slice(36, 52);
}

/** Builds the `traced` field of a cast. `ids`: the span id of each of its parts. */
export function castTraced({ baggage = '' }: Carrier, ids: readonly string[]): NonNullable<Cast['traced']> {
  return { spans: Buffer.from(ids.join(''), 'hex'), baggage: Buffer.byteLength(baggage) > maxBaggage ? '' : baggage };
}

/** The trace of one part, as its node tells it to the job. */
export function traceOfPart({ trace, traced, parts }: Cast, part: Cast['parts'][number]): Trace | undefined {
  const at = traced === undefined ? 0 : 8 * parts.indexOf(part);
  const span = traced && hex(traced.spans.subarray(at, at + 8));
  return trace && traceOf(trace, part.counter, span?.length === 16 ? span : undefined);
}

/** The flags that version 00 defines: sampled, and random trace id. */
const knownFlags = 0b11;

/** The trace that a cast carries. Undefined: the request has none. Spans are new, see `traceOf`. */
export function castTrace(
  trace: Trace | undefined,
  entropy: { bytes(count: number): Uint8Array },
): CastTrace | undefined {
  if (trace?.traceparent === undefined && trace?.correlationId === undefined) return undefined;
  const [, id = '', , flags = ''] = trace.traceparent?.split('-') ?? [];
  const span = Buffer.from(entropy.bytes(8));
  // Counters have 48 bits. With these two bytes, no part gets the forbidden span id of zeros.
  if (span.readUInt16BE(0) === 0) span.writeUInt16BE(1, 0);
  return {
    id: id === '' ? Buffer.alloc(16) : Buffer.from(id, 'hex'),
    span,
    flags: Number.parseInt(flags || '0', 16) & knownFlags,
    // Some tracers have entries that break the standard. The job's requests would be refused for them.
    state: isTracestate(trace.tracestate) ? shortened(trace.tracestate) : '',
    correlation: trace.correlationId ?? '',
  };
}

/** The trace of one cast: the same trace id with its own span, a child of the caller's. `made`: that span, if a tracer has made it. */
export function traceOf({ id, span, flags, state, correlation }: CastTrace, counter: number, made?: string): Trace {
  const parent = id.some((byte) => byte !== 0);
  return {
    ...(parent && { traceparent: `00-${hex(id)}-${made ?? spanOf(span, counter)}-${hex(Buffer.of(flags))}` }),
    ...(parent && state !== '' && { tracestate: state }),
    ...(correlation !== '' && { correlationId: correlation }),
  };
}

function spanOf(span: Uint8Array, counter: number): string {
  const bytes = Buffer.from(span);
  const low = Buffer.alloc(8);
  low.writeUIntBE(counter, 2, 6);
  return hex(bytes.map((byte, i) => byte ^ (low[i] ?? 0)));
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('hex');
}
