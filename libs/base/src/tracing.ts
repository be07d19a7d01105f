import { EventEmitter } from 'node:events';
import type { Trace } from './cluster-error.ts';

// Creates OpenTelemetry spans and carries trace contexts between processes, if this process has registered a tracer.
// All copies of `@opentelemetry/api` 1.x share one global object, under keys that never change. Muster reads that and
// imports nothing, so it also finds an API that is bundled, or that only a vendor's tracer depends on.

/** A span that a tracer has made, as W3C headers. This is how traces travel, and how they are stored. */
export interface Carrier {
  readonly traceparent: string;
  readonly tracestate?: string | undefined;
  readonly baggage?: string | undefined;
}

/** A `Context` of OpenTelemetry. */
export interface TraceContext {
  getValue(key: symbol): unknown;
  setValue(key: symbol, value: unknown): TraceContext;
  deleteValue(key: symbol): TraceContext;
}

type Attributes = Readonly<Record<string, string | number | undefined>>;

interface ApiSpan {
  spanContext(): { traceId: string; spanId: string; traceFlags: number; traceState?: { serialize(): string } };
  isRecording(): boolean;
  setAttributes(attributes: Attributes): unknown;
  addEvent(name: string, attributes: Attributes): unknown;
  recordException(error: Error): void;
  setStatus(status: { code: number; message: string }): unknown;
  end(): void;
}

interface Provider {
  getTracer(name: string): { startSpan(name: string, options: object, context: TraceContext): ApiSpan };
  getDelegate?(): Provider;
  forceFlush?(): Promise<void>;
}

interface Registry {
  readonly trace?: Provider;
  readonly context?: { active(): TraceContext; with<T>(context: TraceContext, run: () => T): T };
  readonly propagation?: {
    inject(context: TraceContext, headers: object, setter: object): void;
    extract(context: TraceContext, headers: object, getter: object): TraceContext;
  };
}

const registryKey = Symbol.for('opentelemetry.js.api.1');
const spanKey = Symbol.for('OpenTelemetry Context Key SPAN');
const suppressKey = Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING');
const kinds = { internal: 0, server: 1, client: 2, producer: 3, consumer: 4 };
const validIds = /^(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}$/;
const errorStatus = 2;
const accessor = { get: Reflect.get, set: Reflect.set, keys: Object.keys };

const root = contextOf(new Map());
/** Whether `untraced` is on the stack. A process without a tracer passes traces on too, and has no context to say so. */
let isOwnWork = false;
/** The prototypes of spans that `endAllIn` has changed. */
const wrapped = new WeakSet<object>();

function registry(): Registry | undefined {
  return (globalThis as { [registryKey]?: Registry })[registryKey];
}

function contextOf(values: ReadonlyMap<symbol, unknown>): TraceContext {
  const setValue = (key: symbol, value: unknown): TraceContext => contextOf(new Map(values).set(key, value));
  return { getValue: (key) => values.get(key), setValue, deleteValue: (key) => setValue(key, undefined) };
}

export function hasTracer(): boolean {
  return registry()?.trace !== undefined;
}

/** Exports the spans that the tracer still holds, if there is one. */
export async function flushSpans(): Promise<void> {
  const provider = registry()?.trace;
  await (provider?.getDelegate?.() ?? provider)?.forceFlush?.();
}

/** Runs Muster's own work, for which neither Muster nor an instrumented library makes spans. */
export function untraced<T>(run: () => T): T {
  const [was, manager] = [isOwnWork, registry()?.context];
  isOwnWork = true;
  try {
    return manager === undefined ? run() : manager.with(root.setValue(suppressKey, true), run);
  } finally {
    isOwnWork = was;
  }
}

/** Keeps a server's requests out of traces. Instrumentations patch the prototype's `emit`, and ignore the context. */
export function untracedServer<Server extends EventEmitter>(server: Server): Server {
  return Object.assign(server, { emit: EventEmitter.prototype.emit.bind(server) });
}

export function isUntraced(): boolean {
  return isOwnWork || registry()?.context?.active().getValue(suppressKey) === true;
}

/** Undefined: there is no tracer, or this work makes no spans. */
export function activeContext(): TraceContext | undefined {
  return hasTracer() && !isUntraced() ? (registry()?.context?.active() ?? root) : undefined;
}

/** A context with the span of these headers. Without them, its spans begin a trace. */
export function remoteContext(
  headers: (Trace & Pick<Carrier, 'baggage'>) | undefined,
  base: TraceContext = root,
): TraceContext {
  if (headers?.traceparent === undefined) return base;
  const [, traceId, spanId, flags = ''] = headers.traceparent.split('-');
  // It stays if the user's propagators do not read W3C headers.
  const remote = { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
  const context = base.setValue(spanKey, { spanContext: () => remote, isRecording: () => false });
  return registry()?.propagation?.extract(context, headers, accessor) ?? context;
}

/** Undefined: the context has no valid span. Baggage is included if the user's propagators send it. */
export function carrierOf(context: TraceContext | undefined): Carrier | undefined {
  const span = (context?.getValue(spanKey) as ApiSpan | undefined)?.spanContext();
  if (context === undefined || span === undefined || !validIds.test(`${span.traceId}-${span.spanId}`)) return undefined;
  const headers: { baggage?: string } = {};
  registry()?.propagation?.inject(context, headers, accessor);
  const [tracestate, { baggage }] = [span.traceState?.serialize(), headers];
  const traceparent = `00-${span.traceId}-${span.spanId}-${span.traceFlags.toString(16).padStart(2, '0')}`;
  return { traceparent, ...(tracestate && { tracestate }), ...(baggage && { baggage }) };
}

/** A span of Muster. Needs `hasTracer()`. */
export class Span {
  /** The parent context for its child spans. */
  readonly context: TraceContext;
  readonly #span: ApiSpan | undefined;

  constructor(name: string, kind: keyof typeof kinds, parent: TraceContext, attributes: Attributes) {
    this.#span = registry()?.trace?.getTracer('muster').startSpan(name, { kind: kinds[kind], attributes }, parent);
    this.context = parent.setValue(spanKey, this.#span);
  }

  get id(): string {
    return this.#span?.spanContext().spanId ?? '';
  }

  /** False: it was not sampled, or has ended. */
  get isRecording(): boolean {
    return this.#span?.isRecording() === true;
  }

  /** Runs code for which it is the active span. */
  run<T>(run: () => T): T {
    const manager = registry()?.context;
    return manager === undefined ? run() : manager.with(this.context, run);
  }

  set(attributes: Attributes): void {
    this.#span?.setAttributes(attributes);
  }

  event(name: string, attributes: Attributes): void {
    this.#span?.addEvent(name, attributes);
  }

  /** `type`: a code or the name of a class. `thrown`: the error whose stack helps most. */
  fail(type: string, message: string, thrown: unknown): void {
    this.set({ 'error.type': type });
    this.#span?.setStatus({ code: errorStatus, message });
    if (thrown instanceof Error) this.#span?.recordException(thrown);
  }

  end(): void {
    this.#span?.end();
  }

  /** From now on, all spans of its class end inside `around`, also the user's. Only for processes that run nothing but jobs. */
  endAllIn(around: (end: () => void) => void): void {
    const prototype = Object.getPrototypeOf(this.#span ?? {}) as { end?: (...args: unknown[]) => void } | null;
    if (prototype?.end === undefined || wrapped.has(prototype)) return;
    const { end } = prototype;
    wrapped.add(prototype);
    Reflect.set(prototype, 'end', function (this: ApiSpan, ...args: unknown[]) {
      around(() => end.apply(this, args));
    });
  }
}

/** The attributes that the semantic conventions ask of both ends of a call. */
export function rpcAttributes(job: string): Attributes {
  return { 'rpc.system.name': 'muster', 'rpc.method': job };
}

/** The attributes for both ends of a queued job. */
export function queueAttributes(operation: 'send' | 'process', queue: string, job: string, id: string): Attributes {
  return {
    'messaging.system': 'muster',
    'messaging.operation.name': operation,
    'messaging.operation.type': operation,
    'messaging.destination.name': queue,
    'messaging.message.id': id,
    'muster.job': job,
  };
}
