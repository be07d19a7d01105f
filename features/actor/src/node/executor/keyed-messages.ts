// Saves the effects of a message to a durable actor atomically, inside the executor: its events, sent messages and
// reminders, with its idempotency key and reply.
//
// `record`, `send` and `remind` buffer the effects in `#unsent`. `#save` sends them as one log entry, when the handler
// ends or before any output. `discard` drops them for an undo. `replay` rebuilds the known keys from the log, and
// `records` copies them into a snapshot. A message of `ctx.send` is known by its serial (sender and number) instead of
// a key.

import { ClusterError } from '@muster/rexi';
import { keyedRecord, pieceBytes } from '../agent/journal/journal-entry.ts';
import type { ActorOutput } from './actor-output.ts';
import type { HostedTask } from '@muster/worker/extension';
import type { HostedActor } from './hosted-actor.ts';
import type { Reply } from './idempotency-cache.ts';
import { sooner } from './reminders.ts';
import { IdempotencyCache } from './idempotency-cache.ts';
import type { StoredState } from './stored-state.ts';

/** The sender of a durable message, and the message's number. */
export type Serial = readonly [from: string, number: number];

/**
 * The content of an entry of the kind `keyed` or `step`: the effects of one message, or older replies and serials for a
 * snapshot.
 */
type KeyedEntry = {
  readonly serials?: readonly Serial[];
  /** The messages that have saved something, and whose handlers have not returned. */
  readonly unfinished?: readonly Serial[];
} & ({ readonly lists: readonly Uint8Array[]; readonly reply?: Reply } | { readonly kept: readonly Reply[] });

/** The effects of one message that the agent has not got yet. */
interface Unsent {
  readonly by: HostedTask;
  readonly lists: Uint8Array[];
  readonly outgoing: Uint8Array[];
  /** Changes of reminders, which must neither overtake the events nor separate them from the messages. */
  readonly reminders: { readonly payload: Uint8Array; readonly since: number }[];
  bytes: number;
  published?: number;
}

/** A message with a key whose handler runs. */
interface Running {
  readonly id: string;
  readonly serial: Serial | undefined;
  /** Repetitions that wait for its end. */
  readonly repetitions: (() => void)[];
  hasRecorded: boolean;
  hasSaved: boolean;
  refusal?: Promise<ClusterError | undefined>;
}

/** The kinds of effect that a handler has had since its last `await`, and before. */
interface Effects {
  readonly first: Unsent;
  readonly now: Set<'record' | 'send'>;
  before?: 'record' | 'send';
}

/** Events are kept back up to this size in bytes, so that they fit into one entry with a reply. */
const maxUnsentBytes = 8 * 1024 * 1024;
const serialsPerEntry = 5_000;
/** The number of published messages is kept like that of a sender's messages. No sender has this name. */
const publisher = '$published';

/**
 * Makes the effects of a message to a durable actor atomic with its idempotency key. Its events stay here until its
 * handler ends, and go to the log in one entry with the key and the reply. If the actor has any output before that,
 * they go first, with the key alone: no event is ever saved without its key.
 *
 * A kind with `sends` holds back the events of all its messages like that, so that they are saved with the messages
 * that the handler sends. So does every kind for reminders and messages of `ctx.send`, which are undone if they fail.
 */
export class KeyedMessages {
  /** Whether all its entries are of the kind `step`. */
  readonly writesSteps: boolean;
  readonly #sends: boolean;
  readonly #stored: Pick<StoredState, 'commit'> | undefined;
  /** By sender: the number of its last message that has taken effect. Unlike a key, it stays, however long the sender is away. */
  #serials: Map<string, number> | undefined;
  /** By sender: the number of its last message, if that has taken effect only in part. */
  #unfinished: Map<string, number> | undefined;
  /** The messages that come again if they fail, and whether each has saved something. */
  #repeatable: WeakMap<HostedTask, boolean> | undefined;
  readonly #actor: HostedActor;
  readonly #output: ActorOutput;
  readonly #replies: IdempotencyCache = new IdempotencyCache();
  readonly #running: Map<HostedTask, Running> = new Map();
  readonly #byId: Map<string, Running> = new Map();
  #effects: WeakMap<HostedTask, Effects> | undefined;
  /** The unsent effects of one message at a time, since events must keep their order. */
  #unsent: Unsent | undefined;
  /** Replies of the snapshot from which a replay begins, as far as it was read. */
  #kept: Reply[] = [];
  /** Milliseconds since 1970 at the zero of the clock. */
  readonly #epoch: number;

  constructor(actor: HostedActor, output: ActorOutput, stored: Pick<StoredState, 'commit'> | undefined) {
    const { sends = false, version = 1 } = actor.job.actor?.rules ?? {};
    this.#sends = sends;
    this.#stored = stored;
    this.writesSteps = sends || version > 1 || stored !== undefined;
    this.#actor = actor;
    this.#output = output;
    // oxlint-disable-next-line no-restricted-globals -- the age of a key must count in later processes
    this.#epoch = Date.now() - actor.host.clock.now();
  }

  get #now(): number {
    return Math.round(this.#epoch + this.#actor.host.clock.now());
  }

  /**
   * Takes an entry of the log, and returns its lists of events. Undefined: it is part of a snapshot.
   * `isCopy`: the replay has seen the entries before that snapshot.
   */
  replay(bytes: Uint8Array, isCopy: boolean): readonly Uint8Array[] | undefined {
    const entry = this.#actor.host.snapshotCodec.unpack(bytes) as KeyedEntry;
    this.#note(entry);
    if ('reply' in entry) this.#replies.add(entry.reply);
    if ('lists' in entry) return entry.lists;
    if (!isCopy) for (const reply of entry.kept) this.#kept.push(reply);
    return undefined;
  }

  /** The replay has come to a deletion of the actor. */
  clear(): void {
    this.#replies.clear();
    this.#kept = [];
    this.#serials = this.#unfinished = undefined;
  }

  /** The log was read to its end. */
  replayed(): void {
    if (this.#kept.length > 0) this.#replies.addOlder(this.#kept.splice(0));
  }

  replyTo(id: string): Reply | undefined {
    return this.#replies.get(id, this.#now);
  }

  hasReceived([from, number]: Serial): boolean {
    return number <= (this.#serials?.get(from) ?? 0);
  }

  /** Whether the message has failed or was interrupted after it had saved something. */
  isUnfinished([from, number]: Serial): boolean {
    return this.#unfinished?.get(from) === number;
  }

  #note(entry: KeyedEntry): void {
    for (const serial of entry.serials ?? []) {
      if (!this.hasReceived(serial)) (this.#serials ??= new Map()).set(...serial);
      if ('lists' in entry) this.#unfinished?.delete(serial[0]);
    }
    for (const serial of entry.unfinished ?? []) (this.#unfinished ??= new Map()).set(...serial);
  }

  /** Marks a message that is retried if it fails, so that its effects are buffered. */
  comesAgain(by: HostedTask): void {
    (this.#repeatable ??= new WeakMap()).set(by, false);
  }

  isRepeatable(by: HostedTask): boolean {
    return this.#repeatable?.has(by) === true;
  }

  /** Whether the message is retried if it fails, and has saved nothing. */
  mayUndo(by: HostedTask): boolean {
    return this.#repeatable?.get(by) === false;
  }

  /** Drops the buffered effects, as if their message had never had them. */
  discard(): void {
    const running = this.#unsent && this.#running.get(this.#unsent.by);
    if (running !== undefined) running.hasRecorded = running.hasSaved;
    this.#unsent = undefined;
    this.#output.beforeNext(undefined);
  }

  /** If a message with this key is running, calls `then` after its end, and returns true. */
  follow(id: string, then: () => void): boolean {
    return this.#byId.get(id)?.repetitions.push(then) !== undefined;
  }

  begin(by: HostedTask, id: string, serial?: Serial): void {
    const running: Running = { id, serial, repetitions: [], hasRecorded: false, hasSaved: false };
    if (serial !== undefined) this.comesAgain(by);
    this.#running.set(by, running);
    this.#byId.set(id, running);
  }

  hasRecorded(by: HostedTask): boolean {
    return this.#running.get(by)?.hasRecorded === true;
  }

  /** Takes a list of events. False: it needs only an entry of the kind `events`. */
  record(by: HostedTask, list: Uint8Array): boolean {
    const isKeyed = this.#running.has(by) || this.mayUndo(by);
    if (!isKeyed && !this.writesSteps) return false;
    if ((this.#unsent?.bytes ?? 0) + list.length > maxUnsentBytes && this.#unsent?.bytes !== 0) this.#output.catchUp();
    const unsent = this.#hold(by, 'record');
    unsent.lists.push(list);
    unsent.bytes += list.length;
    const waits = this.#sends ? by !== this.#actor : isKeyed && unsent.bytes <= maxUnsentBytes;
    if (!waits) this.#output.catchUp();
    return true;
  }

  /** Saves the result of `init`, in a kind with events. */
  recordFirst(stored: Uint8Array): void {
    this.#hold(this.#actor).lists.push(stored);
    this.#output.catchUp();
  }

  send(by: HostedTask, outgoing: Uint8Array): void {
    this.#hold(by, 'send').outgoing.push(outgoing);
  }

  /** How many messages the actor has published, as far as the log knows or is being told. */
  get published(): number {
    return this.#serials?.get(publisher) ?? 0;
  }

  /** Saves that number with the next events, or before the next output. */
  publish(by: HostedTask, count: number): void {
    this.#hold(by).published = count;
  }

  holdsFor(by: HostedTask): boolean {
    return this.#unsent?.by === by;
  }

  holdsReminders(by: HostedTask): boolean {
    return this.#unsent?.by === by && this.#unsent.reminders.length > 0;
  }

  #unsentOf(by: HostedTask): Unsent {
    const running = this.#running.get(by);
    if (!this.holdsFor(by)) this.#output.catchUp();
    this.#output.beforeNext(() => this.#save(by, running, { is: 'begun' }), by.id);
    return (this.#unsent ??= { by, lists: [], outgoing: [], reminders: [], bytes: 0 });
  }

  #hold(by: HostedTask, effect?: 'record' | 'send'): Unsent {
    const running = this.#running.get(by);
    if (running !== undefined) running.hasRecorded = true;
    const unsent = this.#unsentOf(by);
    if (!this.#sends || this.#stored !== undefined || effect === undefined) return unsent;
    const effects: Effects = this.#effects?.get(by) ?? { first: unsent, now: new Set() };
    (this.#effects ??= new WeakMap()).set(by, effects);
    if (effects.now.size === 0) queueMicrotask(() => this.#expectTogether(by, effects));
    effects.now.add(effect);
    return unsent;
  }

  /** During an `await`, an error or any output of the actor would save a debit without its credit. So such a handler fails at its first run. */
  #expectTogether(by: HostedTask, effects: Effects): void {
    const effect = effects.now.has('record') ? 'record' : 'send';
    effects.now.clear();
    if ((effects.before ??= effect) === effect) return;
    const isSaved = effects.first !== this.#unsent;
    if (isSaved) this.#output.catchUp();
    const text = `"${by.job.name}" awaits between ctx.record and ctx.send, where a failure would part them. ${isSaved ? 'Both are' : 'Neither is'} saved. Await first, then record and send. If they are separate steps, record an event beside each ctx.send.`;
    this.#actor.blame(new ClusterError('bad_options', text));
  }

  /** Sets or cancels a reminder. */
  remind(by: HostedTask, payload: Uint8Array): void {
    if (this.mayUndo(by) || (this.#sends && this.holdsFor(by)))
      this.#unsentOf(by).reminders.push({ payload, since: this.#now });
    else this.#remind(by, payload);
  }

  #remind(by: HostedTask, payload: Uint8Array): void {
    // No message would fail if the reminder does not fit.
    if (by === this.#actor)
      return void by.host.ask(by, 'remind', payload).catch((error: unknown) => this.#actor.blame(error));
    const running = this.#running.get(by);
    if (running === undefined) return this.#tell(by, 'remind', payload);
    const refusal = this.#actor.host.ask(by, 'remind', payload).then(
      () => undefined,
      (error: unknown) => (error instanceof ClusterError && error.code === 'overloaded' ? error : undefined),
    );
    running.refusal = running.refusal?.then((earlier) => earlier ?? refusal) ?? refusal;
  }

  /**
   * Resolves with the error if the agent had no capacity for a reminder of the message. Undefined: it has changed none.
   */
  refusalOf(by: HostedTask): Promise<ClusterError | undefined> | undefined {
    if (this.holdsReminders(by)) this.#output.catchUp();
    return this.#running.get(by)?.refusal;
  }

  /** The handler has ended. Without an outcome, its key counts only if it has recorded events. */
  end(by: HostedTask, outcome: Pick<Reply, 'is' | 'bytes'> | undefined): void {
    const running = this.#running.get(by);
    if (running === undefined) return;
    this.#running.delete(by);
    this.#byId.delete(running.id);
    if (outcome === undefined || this.#unsent?.by !== by) this.#output.catchUp();
    if (outcome !== undefined) this.#save(by, running, outcome);
    for (const repeat of running.repetitions) this.#actor.host.clock.soon(repeat);
  }

  /** Drops all buffered effects when the actor ends. Nobody has seen them, so their messages can be repeated. */
  drop(): void {
    this.discard();
    this.#running.clear();
    this.#byId.clear();
  }

  /** All replies as records for a snapshot, which replaces the entries that have them now. */
  *records(): Generator<Uint8Array> {
    const serials = [...(this.#serials ?? [])];
    const replies = this.#replies.list(this.#now);
    if (this.#unfinished?.size) yield this.#pack({ kept: [], unfinished: [...this.#unfinished] });
    while (serials.length > 0) yield this.#pack({ kept: [], serials: serials.splice(-serialsPerEntry) });
    for (let from = 0, to = 0; from < replies.length; from = to) {
      for (let bytes = 0; to < replies.length && bytes < pieceBytes; to += 1) bytes += sizeOf(replies[to] as Reply);
      yield this.#pack({ kept: replies.slice(from, to) });
    }
  }

  #save(by: HostedTask, running: Running | undefined, outcome: Pick<Reply, 'is' | 'bytes'>): void {
    const { lists = [], outgoing = [], reminders = [], published } = this.#unsent ?? {};
    this.#unsent = undefined;
    this.#output.beforeNext(undefined);
    // A second run would only set the same reminders again, so they alone do not count as saved.
    if (outcome.is !== 'begun' || lists.length + outgoing.length > 0 || published !== undefined) {
      const entry = this.#entryOf(lists, published, running, outcome);
      this.#note(entry);
      if ('reply' in entry) this.#replies.add(entry.reply);
      if (running !== undefined) running.hasSaved = true;
      if (this.mayUndo(by)) this.#repeatable?.set(by, true);
      this.#stored?.commit();
      for (const payload of outgoing) this.#tell(by, 'send', payload);
      this.#tell(by, 'record', this.#pack(entry));
    }
    for (const { payload, since } of reminders) this.#remind(by, sooner(payload, this.#now - since));
  }

  #entryOf(
    lists: readonly Uint8Array[],
    published: number | undefined,
    running: Running | undefined,
    outcome: Pick<Reply, 'is' | 'bytes'>,
  ): KeyedEntry {
    const serial = running?.serial;
    const serials = [serial, published && ([publisher, published] as const)].filter((one) => typeof one === 'object');
    return {
      lists,
      ...(running && !serial && { reply: { id: running.id, at: this.#now, ...outcome } }),
      ...(serials.length > 0 && { serials }),
      ...(serial && outcome.is !== 'value' && { unfinished: [serial] }),
    };
  }

  #tell(by: HostedTask, operation: string, payload: Uint8Array): void {
    this.#output.send({ type: 'request', task: by.id, request: 0, operation, payload });
  }

  #pack(entry: KeyedEntry): Uint8Array {
    return keyedRecord(this.#actor.host.snapshotCodec.pack(entry, 'reply'), this.writesSteps || 'serials' in entry);
  }
}

function sizeOf({ id, bytes }: Reply): number {
  return id.length + (bytes?.length ?? 0);
}
