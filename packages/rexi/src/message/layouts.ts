// The table of the protocol's messages: the tag, allowed senders and binary fields of each. message.ts has their types.
import type { Capability } from '../capabilities.ts';
import type { Role } from '../seams.ts';
import type { Fields } from './layout.ts';
import { added, bytes, fixed, flag, group, list, optional, rest, text, u16, u32, u48, u8 } from './layout.ts';
import type { Message, MessageType } from './message.ts';

/** The two kinds of traffic. Control messages are sent before body messages, and wait for at most one body frame. */
export type Traffic = 'control' | 'body';

/**
 * The encoding of a message: its tag, its kind of traffic (`lane`), the roles that may send it, and its fields in
 * order.
 */
export interface Layout<M extends Message = Message> {
  /** Receivers may skip unknown messages with a tag from 128 to 191. All others must be understood. */
  readonly tag: number;
  /** The capability that a peer needs to get this message. Absent: none. */
  readonly needs?: Capability;
  readonly lane: Traffic;
  /** Roles that may send it. `worker` is the listening side of a node. */
  readonly from: readonly Role[];
  readonly fields: Fields<Omit<M, 'type'>>;
}

const name = text(128);
const sentence = text(4096);
const coordinator: readonly Role[] = ['coordinator'];
const guardian: readonly Role[] = ['guardian'];
const jobs = list(group({ name, stream: flag, idempotent: flag, resumable: flag, ranged: flag }), 6);
const worker: readonly Role[] = ['worker'];
const everyone: readonly Role[] = ['coordinator', 'guardian', 'peer', 'worker', 'operator', 'observer'];

/** All messages. Tags are permanent. New messages get tags from 37, or from 128 if receivers may skip them. */
export const layouts: { readonly [Type in MessageType]: Layout<Extract<Message, { type: Type }>> } = {
  'session-open': { tag: 1, lane: 'control', from: coordinator, fields: { session: u32 } },
  'session-accepted': {
    tag: 2,
    lane: 'control',
    from: worker,
    fields: {
      session: u32,
      stamp: u48,
      lease: u32,
      kill: u32,
      jobs,
      labels: list(group({ name, value: name }), 4),
      age: added(1, 'node-age', u48),
      places: added(2, 'map-places', list(group({ job: name, most: u8 }), 3)),
      writers: added(3, 'writers', list(name, 2)),
      release: added(4, 'releases', name),
      defaults: added(5, 'start-defaults', name),
    },
  },
  'session-refused': { tag: 3, lane: 'control', from: worker, fields: { session: u32, code: name, reason: sentence } },
  cast: {
    tag: 4,
    lane: 'body',
    from: coordinator,
    fields: {
      job: name,
      timeLeft: u32,
      priority: u8,
      inlineUpTo: optional(u32),
      trace: optional(group({ id: fixed(16), span: fixed(8), flags: u8, state: text(512), correlation: text(512) })),
      args: bytes,
      parts: list(group({ counter: u48, shard: bytes }), 10),
      following: added(1, 'late-arguments', u32),
      ofQueue: added(2, 'queue-children', flag),
      ofMap: added(3, 'map-places', u32),
      traced: added(4, 'spans', group({ spans: bytes, baggage: text(8_192) })),
      release: added(5, 'releases', group({ name, isPinned: flag })),
      isChild: added(6, 'child-casts', flag),
      overShards: added(7, 'over-shards', flag),
    },
  },
  'stream-start': { tag: 5, lane: 'control', from: coordinator, fields: { counter: u48, rows: u32, bytes: u32 } },
  'stream-cancel': { tag: 6, lane: 'control', from: coordinator, fields: { counter: u48 } },
  ack: { tag: 7, lane: 'control', from: coordinator, fields: { counter: u48, rows: u48, bytes: u48 } },
  kill: {
    tag: 8,
    lane: 'control',
    from: ['coordinator', 'guardian'],
    fields: { confirm: u32, grace: u16, counters: list(u48, 6) },
  },
  killed: { tag: 9, lane: 'control', from: worker, fields: { confirm: u32 } },
  renew: { tag: 10, lane: 'control', from: ['coordinator', 'guardian'], fields: { session: u32, stamp: u48 } },
  guard: { tag: 11, lane: 'control', from: guardian, fields: { number: u32 } },
  fence: { tag: 12, lane: 'control', from: guardian, fields: {} },
  fenced: { tag: 13, lane: 'control', from: worker, fields: { killed: u32, left: list(u48, 6) } },
  end: { tag: 14, lane: 'control', from: guardian, fields: { session: u32 } },
  ended: { tag: 15, lane: 'control', from: worker, fields: { session: u32 } },
  reply: { tag: 16, lane: 'body', from: worker, fields: { counter: u48, value: rest } },
  last: { tag: 17, lane: 'body', from: worker, fields: { counter: u48, rows: u48, value: rest } },
  exit: {
    tag: 18,
    lane: 'body',
    from: worker,
    fields: { counter: u48, code: name, detail: sentence, message: sentence, error: rest },
  },
  'stream-init': { tag: 19, lane: 'control', from: worker, fields: { counter: u48 } },
  rows: { tag: 20, lane: 'body', from: worker, fields: { counter: u48, first: u48, count: u32, batch: rest } },
  ping: { tag: 21, lane: 'body', from: worker, fields: { counter: u48 } },
  progress: { tag: 22, lane: 'body', from: worker, fields: { counter: u48, value: rest } },
  log: { tag: 23, lane: 'body', from: worker, fields: { counter: u48, value: rest } },
  heartbeat: { tag: 24, lane: 'control', from: everyone, fields: { stamp: u48 } },
  'session-ack': {
    tag: 25,
    lane: 'control',
    from: everyone,
    fields: { frame: u48, at: added(1, 'interleaving', u48) },
  },
  'go-away': {
    tag: 26,
    lane: 'control',
    from: ['worker', 'peer'],
    fields: { reason: sentence, left: added(1, 'time-to-drain', u32) },
  },
  request: {
    tag: 27,
    lane: 'body',
    from: ['coordinator', 'peer', 'operator', 'observer'],
    fields: { id: u32, name, value: rest },
  },
  response: { tag: 28, lane: 'body', from: worker, fields: { id: u32, ok: flag, value: rest } },
  'object-get': {
    tag: 29,
    lane: 'control',
    from: ['coordinator', 'peer', 'worker'],
    fields: { id: u32, object: name, credit: u32 },
  },
  'object-head': { tag: 30, lane: 'body', from: ['worker', 'coordinator'], fields: { id: u32, size: u48 } },
  'object-chunk': {
    tag: 31,
    lane: 'body',
    from: ['worker', 'peer', 'coordinator'],
    fields: { id: u32, offset: u48, bytes: rest },
  },
  'object-ack': { tag: 32, lane: 'control', from: ['coordinator', 'peer', 'worker'], fields: { id: u32, bytes: u48 } },
  'object-end': { tag: 33, lane: 'body', from: ['worker', 'coordinator', 'peer'], fields: { id: u32, code: name } },
  'session-resume': { tag: 34, lane: 'control', from: coordinator, fields: { session: u32, read: u48 } },
  'session-resumed': { tag: 35, lane: 'control', from: worker, fields: { session: u32, read: u48 } },
  'jobs-changed': {
    tag: 36,
    lane: 'control',
    from: worker,
    fields: { jobs, writers: added(1, 'writers', list(name, 2)), release: added(2, 'releases', name) },
  },
  ask: {
    tag: 37,
    lane: 'body',
    from: worker,
    needs: 'nested-requests',
    fields: { counter: u48, id: u32, head: bytes, body: rest },
  },
  answer: {
    tag: 38,
    lane: 'body',
    from: coordinator,
    needs: 'nested-requests',
    fields: { counter: u48, id: u32, head: bytes, body: rest },
  },
  'cast-args': {
    tag: 39,
    lane: 'body',
    from: coordinator,
    needs: 'late-arguments',
    fields: { counter: u48, args: rest },
  },
  recast: {
    tag: 40,
    lane: 'body',
    from: coordinator,
    needs: 'attempt-facts',
    fields: { counter: u48, number: u32, first: u48 },
  },
  recall: { tag: 41, lane: 'body', from: coordinator, needs: 'recalls', fields: { counters: list(u48, 6) } },
  // Messages that receivers may skip.
  'drain-time': { tag: 128, lane: 'control', from: worker, needs: 'time-to-drain', fields: { left: u32 } },
  overdue: {
    tag: 129,
    lane: 'control',
    from: coordinator,
    needs: 'attempt-facts',
    fields: { code: name, counters: list(u48, 6) },
  },
  'runs-on': { tag: 130, lane: 'control', from: worker, needs: 'releases', fields: { counter: u48, release: name } },
  'late-work': { tag: 131, lane: 'control', from: worker, needs: 'late-work', fields: { isPending: flag } },
};
