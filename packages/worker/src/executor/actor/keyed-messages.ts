import { ClusterError } from '@muster/rexi';
import { keyedRecord, pieceBytes } from '../../actor/journal/journal-entry.ts';
import type { ActorOutput } from './actor-output.ts';
import type { HostedActor, HostedTask } from '../host.ts';
import type { Reply } from './replies.ts';
import { Replies } from './replies.ts';

/** The content of an entry of the kind `keyed`: what one message has done, or older replies for a snapshot. */
type KeyedEntry =
  { readonly lists: readonly Uint8Array[]; readonly reply: Reply } | { readonly kept: readonly Reply[] };

/** A message with a key whose handler runs. */
interface Running {
  readonly id: string;
  /** Repetitions that wait for its end. */
  readonly repetitions: (() => void)[];
  hasRecorded: boolean;
  refusal?: Promise<ClusterError | undefined>;
}

/** Events are kept back up to this size in bytes, so that they fit into one entry with a reply. */
const maxUnsentBytes = 8 * 1024 * 1024;

/**
 * The messages with idempotency keys of one durable actor. The events of such a message stay here until its handler ends, and go to the log in one
 * entry with its key and its reply. If the actor says anything before, they go first, with the key alone: no event is ever saved without its key.
 */
export class KeyedMessages {
  readonly #actor: HostedActor;
  readonly #output: ActorOutput;
  readonly #replies: Replies = new Replies();
  readonly #running: Map<HostedTask, Running> = new Map();
  readonly #byId: Map<string, Running> = new Map();
  /** Of one message at a time, since events must keep their order. */
  #unsent: { readonly by: HostedTask; readonly lists: Uint8Array[]; bytes: number } | undefined;
  /** Replies of the snapshot from which a replay begins, as far as it was read. */
  #kept: Reply[] = [];
  /** Milliseconds since 1970 at the zero of the clock. */
  readonly #epoch: number;

  constructor(actor: HostedActor, output: ActorOutput) {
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
    if ('lists' in entry) return (this.#replies.add(entry.reply), entry.lists);
    if (!isCopy) for (const reply of entry.kept) this.#kept.push(reply);
    return undefined;
  }

  /** The replay has come to a deletion of the actor. */
  clear(): void {
    this.#replies.clear();
    this.#kept = [];
  }

  /** The log was read to its end. */
  replayed(): void {
    if (this.#kept.length > 0) this.#replies.addOlder(this.#kept.splice(0));
  }

  replyTo(id: string): Reply | undefined {
    return this.#replies.get(id, this.#now);
  }

  /** If a message with this key is running, calls `then` after its end, and returns true. */
  follow(id: string, then: () => void): boolean {
    return this.#byId.get(id)?.repetitions.push(then) !== undefined;
  }

  begin(by: HostedTask, id: string): void {
    const running: Running = { id, repetitions: [], hasRecorded: false };
    this.#running.set(by, running);
    this.#byId.set(id, running);
  }

  hasRecorded(by: HostedTask): boolean {
    return this.#running.get(by)?.hasRecorded === true;
  }

  /** Keeps a list of events back. False: the message has no key. */
  record(by: HostedTask, list: Uint8Array): boolean {
    const running = this.#running.get(by);
    if (running === undefined) return false;
    running.hasRecorded = true;
    if (this.#unsent?.by !== by || this.#unsent.bytes + list.length > maxUnsentBytes) this.#output.catchUp();
    const unsent = (this.#unsent ??= { by, lists: [], bytes: 0 });
    unsent.lists.push(list);
    unsent.bytes += list.length;
    this.#output.beforeNext(() => this.#send(by, running.id, { is: 'begun' }));
    if (unsent.bytes > maxUnsentBytes) this.#output.catchUp();
    return true;
  }

  /** Sets or cancels a reminder. False: the message has no key. */
  remind(by: HostedTask, payload: Uint8Array): boolean {
    const running = this.#running.get(by);
    if (running === undefined) return false;
    const refusal = this.#actor.host.ask(by, 'remind', payload).then(
      () => undefined,
      (error: unknown) => (error instanceof ClusterError && error.code === 'overloaded' ? error : undefined),
    );
    running.refusal = running.refusal?.then((earlier) => earlier ?? refusal) ?? refusal;
    return true;
  }

  /** Resolves with the error if the agent had no room for a reminder of the message. Undefined: it has changed none. */
  refusalOf(by: HostedTask): Promise<ClusterError | undefined> | undefined {
    return this.#running.get(by)?.refusal;
  }

  /** The handler has ended. Without an outcome, its key counts only if it has recorded events. */
  end(by: HostedTask, outcome: Pick<Reply, 'is' | 'bytes'> | undefined): void {
    const running = this.#running.get(by);
    if (running === undefined) return;
    this.#running.delete(by);
    this.#byId.delete(running.id);
    if (outcome === undefined || this.#unsent?.by !== by) this.#output.catchUp();
    if (outcome !== undefined) this.#send(by, running.id, outcome);
    for (const repeat of running.repetitions) this.#actor.host.clock.soon(repeat);
  }

  /** The actor ends, and nobody has seen what was kept back. So those messages can be repeated. */
  drop(): void {
    this.#unsent = undefined;
    this.#output.beforeNext(undefined);
    this.#running.clear();
    this.#byId.clear();
  }

  /** All replies as records for a snapshot, which replaces the entries that have them now. */
  *records(): Generator<Uint8Array> {
    const replies = this.#replies.list(this.#now);
    for (let from = 0, to = 0; from < replies.length; from = to) {
      for (let bytes = 0; to < replies.length && bytes < pieceBytes; to += 1) bytes += sizeOf(replies[to] as Reply);
      yield this.#pack({ kept: replies.slice(from, to) });
    }
  }

  #send(by: HostedTask, id: string, outcome: Pick<Reply, 'is' | 'bytes'>): void {
    const { lists = [] } = this.#unsent ?? {};
    const reply = { id, at: this.#now, ...outcome };
    this.#unsent = undefined;
    this.#output.beforeNext(undefined);
    this.#replies.add(reply);
    this.#output.send({
      type: 'request',
      task: by.id,
      request: 0,
      operation: 'record',
      payload: this.#pack({ lists, reply }),
    });
  }

  #pack(entry: KeyedEntry): Uint8Array {
    return keyedRecord(this.#actor.host.snapshotCodec.pack(entry, 'reply'));
  }
}

function sizeOf({ id, bytes }: Reply): number {
  return id.length + (bytes?.length ?? 0);
}
