// Encodes and decodes the messages between agent and executor (`messages.ts`). The tables `toExecutor` and
// `fromExecutor` give each message's binary layout. `codecsFor` builds codecs from them, without the messages and
// fields that the other side lacks the capability for.

import type { Field, Reader } from '@muster/rexi';
import { bytes, flag, malformed, optional, rest, tagged, u32, u48 } from '@muster/rexi';
import { f64, lines, name, oneOf, text, texts, trace, traced } from './fields.ts';
import type { Outbox } from './outbox.ts';
import type { Capability, FromExecutor, ToExecutor } from './messages.ts';
import { announced } from './messages.ts';
import { reportKinds } from './report.ts';

/** A field that was added to a released message is only sent if both sides have this capability. Otherwise it is undefined. */
interface LaterField<T> extends Field<T> {
  readonly since?: string;
}

/** A field that was added to a released message. It is only sent if both sides have the capability. */
export function since<T>(capability: Capability, field: Field<T>): LaterField<T | undefined> {
  return { ...optional(field), since: capability };
}

/**
 * A field that was added to `init` or `loaded`, which are sent before the other side's capabilities are known. It comes
 * last: older versions do not read it, and newer ones read undefined if it is missing.
 */
function atTheEnd<T>(field: Field<T>): Field<T | undefined> {
  const always = optional(field);
  return { ...always, read: (fields) => (fields.left === 0 ? undefined : always.read(fields)) };
}

/** The fields in order, and the payload that fills the rest of the frame, if any. */
interface Layout<W> {
  /** The message is only sent if both sides have this capability. */
  readonly since?: Capability;
  readonly fields: { readonly [Name in Exclude<keyof W, 'type' | Payload>]-?: Field<W[Name]> };
  readonly payload?: Payload & keyof W;
}

type Payload = 'args' | 'payload' | 'batch' | 'value' | 'error';
/** The position of a message is its type number, so new ones must be added at the end. */
type Layouts<W extends { readonly type: string }> = {
  readonly [T in W['type']]: Layout<Extract<W, { readonly type: T }>>;
};

export const toExecutor: Layouts<ToExecutor> = {
  init: {
    fields: {
      jobs: text,
      node: text,
      dataDir: text,
      imprint: text,
      anew: flag,
      understands: atTheEnd(texts),
      keepsLeftovers: atTheEnd(flag),
      maxJobs: atTheEnd(f64),
      maxMemory: atTheEnd(f64),
      graceMs: atTheEnd(f64),
      reserved: atTheEnd(flag),
      dataDirRefusal: atTheEnd(text),
    },
  },
  run: {
    fields: {
      task: u48,
      alone: flag,
      inlineUpTo: optional(u32),
      trace: optional(trace),
      actor: optional(u48),
      timeLeft: f64,
      job: name,
      ref: text,
      shard: bytes,
      ofQueue: since('queue-children', flag),
      ahead: since('ahead', flag),
      timedFromRun: since('ahead', flag),
      traced: since('spans', traced),
      overShards: since('over-shards', flag),
      attaches: since('attachments', flag),
    },
    payload: 'args',
  },
  start: { fields: { task: u48, rows: u48, bytes: u48 } },
  credit: { fields: { task: u48, rows: u48, bytes: u48 } },
  abort: { fields: { task: u48, reason: text } },
  answer: { fields: { request: u32, ok: flag }, payload: 'payload' },
  noted: { fields: { task: u48, taken: flag } },
  count: { since: 'counts', fields: {} },
  hold: { since: 'ahead', fields: {} },
  drop: { since: 'ahead', fields: { count: u32 } },
  drained: { since: 'drained', fields: { task: u48 } },
  exit: { since: 'orderly-exit', fields: { ms: f64 } },
  flush: { since: 'flush', fields: { hooksMs: optional(f64) } },
};

export const fromExecutor: Layouts<FromExecutor> = {
  loaded: { fields: { jobs: text, unkept: text, understands: atTheEnd(texts), release: atTheEnd(text) } },
  broken: { fields: { message: text, stack: text } },
  taken: { fields: { task: u48 } },
  rows: { fields: { task: u48, count: u32 }, payload: 'batch' },
  rowKeys: { fields: { task: u48, keys: texts } },
  parked: { fields: { task: u48, rows: u48, bytes: u48 } },
  reply: { fields: { task: u48, keys: texts }, payload: 'value' },
  last: { fields: { task: u48, keys: texts }, payload: 'value' },
  failed: { fields: { task: u48, code: text, detail: text, message: text }, payload: 'error' },
  stopped: { fields: { task: u48 } },
  notice: {
    fields: { task: u48, ping: flag, lines, early: since('early-notices', flag), dropped: since('early-notices', u32) },
    payload: 'value',
  },
  request: { fields: { task: u48, request: u32, operation: text }, payload: 'payload' },
  printed: { fields: { task: u48, lines: u32 } },
  fit: {
    fields: {
      verdict: oneOf('clean', 'forked', 'spoiled'),
      why: text,
      took: since('ahead', f64),
      waited: since('ahead', flag),
      computed: since('computed', f64),
    },
  },
  heard: { since: 'heard', fields: { task: u48 } },
  counted: { since: 'counts', fields: { growth: text } },
  busy: { since: 'busy', fields: { progress: flag } },
  stray: { since: 'stray', fields: { runs: flag } },
  report: {
    since: 'reports',
    fields: {
      task: u48,
      is: oneOf(...reportKinds),
      number: u32,
      series: text,
      code: text,
      detail: text,
      message: text,
      lines,
      given: bytes,
    },
    payload: 'error',
  },
  answered: { since: 'late-work', fields: { task: u48, keys: texts }, payload: 'value' },
  warning: { since: 'late-work', fields: { text, once: text } },
  'awaits-exit': { since: 'orderly-exit', fields: {} },
  unfinished: { since: 'orderly-exit', fields: { exists: flag } },
  warm: { since: 'warm', fields: { ms: u32 } },
};

/** The type number of rows, which a node hands on without keeping them. */
export const rowsType: number = Object.keys(fromExecutor).indexOf('rows');

/** The type numbers of the frames that carry arguments, results and rows. */
export const valueTypes: Readonly<Record<'toExecutor' | 'fromExecutor', readonly number[]>> = {
  toExecutor: [Object.keys(toExecutor).indexOf('run')],
  fromExecutor: ['rows', 'reply', 'last', 'answered'].map((type) => Object.keys(fromExecutor).indexOf(type)),
};

/** Writes and reads the messages of one direction. */
export interface MessageCodec<W> {
  /** Returns false without writing if the other side lacks the required capability. */
  write(outbox: Outbox, message: W): boolean;
  /** @throws ProtocolError for an unknown type or an invalid field. */
  read(type: number, fields: Reader): W;
}

/** Creates the codec for two sides with these common capabilities. */
export function messageCodec<W extends { readonly type: string }>(
  layouts: Layouts<W>,
  common: ReadonlySet<string> = new Set(),
): MessageCodec<W> {
  const isCommon = ({ since }: { readonly since?: string }): boolean => since === undefined || common.has(since);
  const entries = Object.entries(layouts) as [W['type'], Layout<W>][];
  const compiled = entries.map(([type, layout], code) => {
    if (!isCommon(layout)) return undefined;
    const fields = Object.entries<LaterField<unknown>>(layout.fields).filter(([, field]) => isCommon(field));
    if (layout.payload !== undefined) fields.push([layout.payload, rest]);
    return { type, code, form: tagged<W>('type', type, Object.fromEntries(fields)) };
  });
  const byType = new Map(compiled.map((layout) => [layout?.type, layout]));
  return {
    write(outbox, message) {
      const layout = byType.get(message.type);
      if (layout === undefined) return false;
      outbox.open(layout.code);
      layout.form.write(outbox, message);
      outbox.close();
      return true;
    },
    read(code, fields) {
      const layout = compiled[code];
      if (layout === undefined) throw malformed(`has the unknown type ${code}`);
      return layout.form.read(fields);
    },
  };
}

/** The codecs of both directions for a known peer. */
export interface MessageCodecs {
  readonly toExecutor: MessageCodec<ToExecutor>;
  readonly fromExecutor: MessageCodec<FromExecutor>;
  /** Whether the other side has this capability. */
  understands(capability: Capability): boolean;
}

/** `understands`: the capabilities of the other side. */
export function codecsFor(understands: readonly string[] = []): MessageCodecs {
  const common = new Set(understands.filter((name) => announced.includes(name)));
  return {
    toExecutor: messageCodec(toExecutor, common),
    fromExecutor: messageCodec(fromExecutor, common),
    understands: (capability) => common.has(capability),
  };
}

/** The codecs before the capabilities are known. */
export const { toExecutor: agentCodec, fromExecutor: executorCodec }: MessageCodecs = codecsFor();
