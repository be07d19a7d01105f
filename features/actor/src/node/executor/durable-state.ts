// The state of a durable actor inside its executor. `DurableState` replays the log (`make`), applies new events
// (`record`) or saves changes of the state (`capture`), undoes failed messages, and writes snapshots. `unpackState`
// decodes and migrates stored data.

import { isDeepStrictEqual } from 'node:util';
import { orUndefined, shown } from '@muster/base';
import { ClusterError, type ValueCodec } from '@muster/rexi';
import { logging, type Logging } from '../../logged-bytes.ts';
import { keepsShortLog } from '../../short-log.ts';
import type { InitContext, ActorOptions } from '../define/actor.ts';
import { entryKinds, maxListBytes, packEntry, pieceBytes, readPage } from '../agent/journal/journal-entry.ts';
import { asFirstState, isFirstState, readStored, withLinks, withVersion } from '../agent/journal/state-version.ts';
import { ActorOutput } from './actor-output.ts';
import { ApplyCheck, NextStateError } from './apply-check.ts';
import type { HostedTask } from '@muster/worker/extension';
import type { HostedActor } from './hosted-actor.ts';
import { KeyedMessages } from './keyed-messages.ts';
import { ValuesInLog } from './logged-values.ts';
import { Outlines } from './outlines.ts';
import { Replay, type StateFactory } from './replay.ts';
import { StoredState } from './stored-state.ts';
import { storingCodec } from './storing-codec.ts';
import { storesState } from '../define/kind.ts';
import { isChange } from '../agent/journal/state-change.ts';
import { RestoredFields } from './added-field.ts';
import { Checkpoint } from './checkpoint.ts';
import { FirstState } from './first-state.ts';
import { SavedFirstState } from './saved-first-state.ts';
import { relink, survey } from './shared-objects.ts';
import { StateGuard } from './state-guard.ts';
import { losesStrays, strayProperty } from './stray-properties.ts';

const newKey = 'Use another key for the actor, or remove its log so that it begins with `init`.';

type Part = 'snapshot' | 'snapshot in the log' | 'list of events in the log' | 'first state';

const remedies: Readonly<Record<Part, string>> = {
  snapshot: 'Remove the snapshot, so that the actor begins with `init`.',
  'snapshot in the log': `The events before it were removed. ${newKey}`,
  'list of events in the log': newKey,
  'first state': newKey,
};

/** Unpacks a stored part of an actor's state, in the version of its kind. @throws ClusterError `version_mismatch` if it is newer */
export function unpackState(
  codec: ValueCodec,
  stored: Uint8Array,
  what: Part,
  kind: ActorOptions<unknown, unknown>,
): unknown {
  const { version = 1, migrate, migrateEvent } = kind;
  if (isChange(stored)) {
    const text =
      'The log of the actor has its state and no events, so its kind cannot have "apply". Give a kind with events a new name.';
    throw new ClusterError('bad_options', text);
  }
  const { version: from, packed, links } = readStored(stored);
  if (from > version) {
    const text = `The state of the actor has version ${from}, and this code has version ${version}. The state is kept: deploy code with version ${from} or later.`;
    throw new ClusterError('version_mismatch', text);
  }
  const value = unpack(codec, packed, what);
  relink(value, links);
  const isList = what === 'list of events in the log';
  const step = isList ? migrateEvent : migrate;
  // `migrate` is for snapshots, which need not have the shape of the state.
  if (from === version || step === undefined || value === undefined || what === 'first state') return value;
  const migrated = (old: unknown): unknown => {
    const next = step(old as never, from);
    if (next !== undefined && !(next instanceof Promise)) return next;
    throw new ClusterError('bad_options', `A migration must return the new value at once; got ${shown(next)}.`);
  };
  return isList ? (value as unknown[]).map(migrated) : migrated(value);
}

/** It never falls back to `init`, which would silently lose the state. */
function unpack(codec: ValueCodec, bytes: Uint8Array, what: Part): unknown {
  try {
    return codec.unpack(bytes);
  } catch (cause) {
    if (!(cause instanceof ClusterError) || cause.detail !== 'field names') throw cause;
    const why = 'an earlier build of Muster wrote it without the names of some fields';
    throw new ClusterError('unavailable', `A ${what} of the actor cannot be read: ${why}. ${remedies[what]}`, {
      cause,
    });
  }
}

const empty = new Uint8Array(0);

function refuse(): never {
  throw new ClusterError('closed', 'This state is only made for a comparison.');
}

/**
 * An activation that finds this many entries after the newest snapshot takes one at once, because all activations may
 * end before `snapshotMs`.
 */
const overdueEntries = 32;
/**
 * Events are undone in place in a state of up to this many values. To copy a larger one would slow each reminder and
 * sent message down.
 */
const maxUndoneValues = 10_000;

/**
 * The state of a durable actor in its executor. Events change it here. The agent writes them to the log before any
 * later message of the actor leaves the node.
 *
 *     executor                            agent                          log
 *        │ ── replay ──────────────────────>│ ── new owner ──────────────>│  from now on, no other node can append
 *        │ <─────────── entries, page by page                             │
 *        │ ── record, reply ───────────────>│ ── append ─────────────────>│
 *        │                                  │ <──────────────── durable ──│
 *        │                     reply leaves │
 */
export class DurableState {
  readonly output: ActorOutput;
  readonly keyed: KeyedMessages;
  /** Only for a user's kind with events. */
  guard: StateGuard | undefined;
  /** Only for a kind without `apply`. */
  readonly stored: StoredState | undefined;
  /** Whether the log had nothing of the actor at its start. */
  isNew = false;
  #tellsHandled = false;
  /** Only for a built-in kind that keeps binaries in its log. */
  #logged: ValuesInLog | undefined;
  #outlines: Outlines | undefined;
  readonly #check: ApplyCheck;
  readonly #actor: HostedActor;
  readonly #options: ActorOptions<unknown, unknown>;
  #state: unknown;
  /** The result of `init` in a kind with events, if it must be logged. */
  #firstState: { readonly stored: Uint8Array; readonly waitsForEvent: boolean } | undefined;
  /** During the replay of a user's kind with events that began with `init`. */
  #savedFirst: SavedFirstState | undefined;
  readonly #warn: (text: string) => void;
  /** Only for a user's kind with events that began from a snapshot. */
  #restored: RestoredFields | undefined;
  /**
   * The state before the first event of a message that may be undone. Without a checkpoint, undoing needs a restart.
   */
  #beforeEvents: { readonly of: HostedTask; readonly checkpoint: Checkpoint | undefined } | undefined;
  /** False: the state was too large for a checkpoint, or had hidden parts. */
  #canBeCopied = true;
  /** Number of event lists since the last snapshot. */
  #recorded = 0;
  /** Number of replies and sent messages since then. They make the log longer, but do not change the state. */
  #replies = 0;
  /** Whether the log was too long at the start of this activation, and no snapshot was taken since. */
  isOverdue = false;
  #writing: 'no' | 'yes' | 'never again' = 'no';
  #isDeleted = false;
  /** Makes a state from a snapshot, without any effect on this actor. */
  #rehearse: (snapshot: unknown) => unknown = refuse;

  constructor(actor: HostedActor, options: ActorOptions<unknown, unknown>, warn: (text: string) => void) {
    const { apply = () => undefined } = options;
    this.output = new ActorOutput(actor);
    const rehearse = (snapshot: unknown): unknown => this.#rehearse(snapshot);
    this.stored = storesState(options) ? new StoredState(actor.host.snapshotCodec, options, rehearse) : undefined;
    this.keyed = new KeyedMessages(actor, this.output, this.stored);
    this.#check = new ApplyCheck({ apply, clock: actor.host.clock, warn });
    this.#warn = warn;
    this.#actor = actor;
    this.#options = options;
  }

  /** Restores the state from the log. `agent`: the requests that it knows, and what it has found. */
  async make(
    key: string,
    ctx: InitContext,
    agent: { handles?: boolean; reads?: boolean; isBlank?: boolean },
  ): Promise<unknown> {
    this.#tellsHandled = agent.handles === true;
    const own = (this.#options as { [logging]?: Logging<unknown> })[logging];
    if (own !== undefined && agent.reads === true) Object.assign(ctx, { logged: this.#keepInLog(own) });
    const { host } = this.#actor;
    const { stored } = this;
    this.#rehearse = (snapshot) =>
      this.#options.restore?.(key, snapshot as never, { ...ctx, after: refuse, record: refuse, remind: refuse });
    const first = new FirstState({ kind: this.#options, key, ctx, clock: host.clock });
    const factory: StateFactory = {
      ...(stored === undefined ? this.#fromEvents(key, ctx, first) : this.#fromChanges(stored)),
      deleted: () => this.keyed.clear(),
      keyed: (entry, isMade) => {
        const lists = this.keyed.replay(entry, isMade);
        if (lists?.length === 0) this.replied();
        return lists ?? [];
      },
    };
    const replay = new Replay(factory, this.#logged);
    await (agent.isBlank === true ? replay.take(1, []) : this.#readLog(replay));
    this.keyed.replayed();
    this.isOverdue = replay.sinceSnapshot >= overdueEntries;
    this.isNew = replay.isNew;
    this.#state = replay.state;
    if (stored !== undefined) await this.#beginStored(stored, key, ctx, first);
    else if (!this.#isOwn) await this.#beginEvents();
    this.#outlines?.begin();
    return this.#state;
  }

  async #readLog(replay: Replay): Promise<void> {
    const { host } = this.#actor;
    const outline = this.#outlines && (await this.#outlines.read());
    if (outline !== undefined) {
      this.#logged?.adopt(outline);
      await replay.resume(outline.snapshot);
      await host.ask(this.#actor, 'skip', Buffer.from(String(outline.next)));
    }
    for (;;) {
      const page = await host.ask(this.#actor, 'replay', empty);
      if (page.length === 0) break;
      const { first: position, values } = readPage(page);
      await replay.take(position, values);
    }
  }

  #keepInLog(own: Logging<unknown>): ValuesInLog {
    const logged = new ValuesInLog(this.#actor, own.fields);
    this.#logged = logged;
    this.#outlines = new Outlines({
      actor: this.#actor,
      logged,
      pack: (join) => this.#packWhole(own.outline(this.#state, join)),
      mayWrite: () => this.#mayWrite,
      warn: this.#warn,
    });
    return logged;
  }

  /** Queues, workflows and catalogs are trusted, and skip the checks. */
  get #isOwn(): boolean {
    return this.#actor.job.actor?.rules.isOwn === true;
  }

  async #beginStored(stored: StoredState, key: string, ctx: InitContext, first: FirstState): Promise<void> {
    const { snapshotCodec } = this.#actor.host;
    const { snapshot, restore = (_key, value): unknown => value } = this.#options;
    if (stored.bytes.length > 0) {
      const saved = unpackState(snapshotCodec, stored.bytes, 'snapshot in the log', this.#options);
      this.#state = await restore(key, saved as never, ctx);
      stored.begin(this.#state);
      return;
    }
    this.#state = await first.make();
    const { value, bytes } = stored.begin(this.#state);
    // A state that is more than data may have opened something, which a second `init` would do again.
    const isData = snapshot === undefined || orUndefined(() => snapshotCodec.pack(this.#state)) !== undefined;
    if (first.varies(value, bytes, isData ? (state) => stored.pack(state).bytes : undefined)) stored.keepFirst();
  }

  async #beginEvents(): Promise<void> {
    this.guard = new StateGuard(this.#state);
    const unsaved = await this.#savedFirst?.unsaved(this.isNew);
    this.#savedFirst = undefined;
    if (unsaved === undefined) return;
    // An actor with a log must start, whatever a later release has added to `init`.
    const packed = this.#packWhole(unsaved.value, () => this.isNew);
    this.#firstState = { stored: asFirstState(packed), waitsForEvent: unsaved.waitsForEvent };
  }

  /** Saves the result of `init`, if it might differ next time. */
  saveFirst(): void {
    if (this.#firstState?.waitsForEvent === false) this.#saveFirstState();
    else if (this.stored?.bytes.length === 0) this.capture(this.#actor);
  }

  #saveFirstState(): void {
    const firstState = this.#firstState;
    this.#firstState = undefined;
    if (firstState !== undefined) this.keyed.recordFirst(firstState.stored);
  }

  #packWhole(value: unknown, refusesStrays: () => boolean = () => true): Uint8Array {
    const packed = this.#actor.host.snapshotCodec.pack(value, 'snapshot');
    const { links = [], stray } = this.#isOwn ? {} : survey(value);
    if (stray !== undefined && refusesStrays()) throw strayProperty(value, 'state', stray);
    return withLinks(withVersion(packed, this.#options.version), links);
  }

  #fromEvents(key: string, ctx: InitContext, first: FirstState): StateFactory {
    const { snapshotCodec } = this.#actor.host;
    const { init, restore, apply, version = 1 } = this.#options;
    return {
      init: () => {
        this.#restored = undefined;
        if (this.#isOwn) return init(key, ctx);
        this.#savedFirst = new SavedFirstState(first, snapshotCodec, this.#warn);
        return this.#savedFirst.make();
      },
      restore: async (snapshot) => {
        if (restore === undefined)
          throw new ClusterError(
            'bad_options',
            'The log of the actor starts with a snapshot, so its kind needs the option "restore".',
          );
        const saved = unpackState(snapshotCodec, snapshot, 'snapshot in the log', this.#options);
        await this.#logged?.resolve(saved);
        const state = await restore(key, saved as never, ctx);
        if (!this.#isOwn) this.#restored = new RestoredFields(state);
        return state;
      },
      apply: (state, events) => {
        this.#recorded += 1;
        if (isFirstState(events)) {
          const saved = unpackState(snapshotCodec, events, 'first state', this.#options);
          this.#savedFirst?.adopt(saved, readStored(events).version < version);
          return;
        }
        this.#savedFirst?.noteEvents();
        for (const event of this.#unpack(events)) apply?.(state, event as never);
      },
    };
  }

  /** The state is made afterwards, from the bytes. */
  #fromChanges(stored: StoredState): StateFactory {
    const replay = (change: Uint8Array): void => stored.replay(change);
    return {
      init: () => stored.clear(),
      restore: replay,
      apply: (_, change) => ((this.#recorded += 1), replay(change)),
    };
  }

  /** Records what handlers have changed in a state that is stored itself. @throws ClusterError `not_serializable`; errors of `snapshot` */
  capture(by: HostedTask): void {
    if (this.#isDeleted || this.stored === undefined) return;
    const change = this.stored.changeOf(this.#state);
    if (change === undefined) return;
    this.#recorded += 1;
    this.keyed.record(by, change);
  }

  /** Undoes what the message has done since it last saved something, as far as that is possible. False: the state is damaged now. */
  undo(by: HostedTask): boolean {
    if (this.#isDeleted) return true;
    if (this.stored !== undefined) {
      this.keyed.discard();
      return this.stored.undo(this.#state);
    }
    const before = this.#beforeEvents;
    this.#beforeEvents = undefined;
    if (this.keyed.holdsFor(by)) this.keyed.discard();
    if (before?.of !== by) return true;
    before.checkpoint?.restore();
    return before.checkpoint !== undefined;
  }

  /** The handler of a reminder has returned. The agent learns that before its last events, so that it saves both at once. */
  handled(by: HostedTask): void {
    this.#beforeEvents = undefined;
    if (!this.#tellsHandled) return;
    if (this.keyed.holdsReminders(by)) this.output.catchUp();
    this.output.send({ type: 'request', task: by.id, request: 0, operation: 'handled', payload: empty });
  }

  #prepareUndo(by: HostedTask): void {
    if (this.#beforeEvents?.of === by || !this.keyed.mayUndo(by)) return;
    const checkpoint = this.#canBeCopied ? Checkpoint.of(this.#state, maxUndoneValues) : undefined;
    this.#canBeCopied = checkpoint?.isWhole === true;
    this.#beforeEvents = { of: by, checkpoint: this.#canBeCopied ? checkpoint : undefined };
  }

  /** The actor has published `count` messages in all its activations. */
  published(by: HostedTask, count: number): void {
    if (this.#isDeleted) return;
    this.#replies += 1;
    this.keyed.publish(by, count);
  }

  /** Whether a snapshot would shorten the log, or one is half written. */
  get needsSnapshot(): boolean {
    return (this.stored ?? this.#options.snapshot) !== undefined && (this.#isLogLong || this.#writing === 'yes');
  }

  get #isLogLong(): boolean {
    const minEntries = Reflect.get(this.#options, keepsShortLog) === true ? overdueEntries : 1;
    return this.#recorded + this.#replies >= minEntries || this.isOverdue;
  }

  /** The log has got the reply to a message with an idempotency key. */
  replied(): void {
    this.#replies += 1;
  }

  /** The actor ends, so no snapshot begins or continues after this. */
  stopWriting(): void {
    this.#writing = 'never again';
  }

  get #mayWrite(): boolean {
    return this.#writing !== 'never again' && this.#actor.state !== 'ended';
  }

  /**
   * Changes the state now. All events are in the log before the reply of `by` is sent, or none of them.
   * @throws ClusterError `not_serializable`, `bad_options`; errors of `apply`, which crash the actor
   */
  record(by: HostedTask, events: readonly unknown[]): void {
    this.#expectOpen(by, 'record more events');
    if (this.stored !== undefined)
      throw new ClusterError(
        'bad_options',
        `The actor "${by.job.actor?.kind}" needs "apply" for ctx.record. Without it, change the state itself.`,
      );
    const { host } = this.#actor;
    const packed = withVersion(this.#pack(events), this.#options.version);
    this.#saveFirstState();
    const apply = (): void => {
      this.#prepareUndo(by);
      this.#apply(packed);
    };
    if (this.#logged !== undefined) this.#logged.applying(packed, 'next', apply);
    else if (this.guard === undefined) apply();
    else this.guard.allow(apply);
    this.#recorded += 1;
    if (this.keyed.record(by, packed)) return;
    host.send({ type: 'request', task: by.id, request: 0, operation: 'record', payload: packed });
  }

  /** @throws ClusterError `closed`, `bad_options`, `not_serializable` */
  send(by: HostedTask, pack: () => Uint8Array): void {
    this.#expectOpen(by, 'send messages');
    // Save it now: later, it would separate this message from its events.
    this.#saveFirstState();
    try {
      if (this.#options.sends !== true)
        throw new ClusterError('bad_options', `The actor "${by.job.actor?.kind}" needs "sends: true" for ctx.send.`);
      this.keyed.send(by, pack());
      this.#replies += 1;
    } catch (error) {
      // A debit must not be saved without its credit.
      if (this.keyed.holdsFor(by) || this.stored?.differs(this.#state) === true) this.#actor.blame(error);
      throw error;
    }
  }

  /** Sets or cancels a reminder, or deletes the actor. The agent keeps track of both. @throws ClusterError `closed` */
  change(by: HostedTask, operation: 'remind' | 'delete', payload: Uint8Array): void {
    if (operation === 'delete' && this.#isDeleted) return;
    this.#expectOpen(by, operation === 'delete' ? 'delete its actor' : 'change reminders');
    this.#recorded += 1;
    this.#isDeleted = operation === 'delete';
    if (this.#isDeleted) this.stopWriting();
    if (operation === 'remind') {
      this.#saveFirstState();
      return this.keyed.remind(by, payload);
    }
    this.#actor.host.send({ type: 'request', task: by.id, request: 0, operation, payload });
    this.keyed.drop();
  }

  #expectOpen(by: HostedTask, what: string): void {
    if (by.state === 'ended' || this.#actor.state === 'ended')
      throw new ClusterError('closed', `The message has ended and cannot ${what}.`);
    if (this.#isDeleted) throw new ClusterError('closed', `The actor was deleted and cannot ${what}.`);
  }

  /** The limits of a value apply to each event. */
  #pack(events: readonly unknown[]): Uint8Array {
    const { plainCodec, snapshotCodec } = this.#actor.host;
    if (events.length <= 1) return storingCodec(plainCodec).pack(events, 'event');
    for (const [at, event] of events.entries()) plainCodec.snapshot(event, `event[${at}]`);
    const packed = storingCodec(snapshotCodec).pack(events, 'event');
    if (packed.length <= maxListBytes) return packed;
    const text = `Events that are recorded together may have at most ${maxListBytes} bytes; got ${packed.length}. Record them in several messages.`;
    throw new ClusterError('not_serializable', text, { detail: 'event' });
  }

  /**
   * Takes a snapshot between two messages. The returned function writes it while the actor continues. Undefined: there
   * is nothing new, or the state changed meanwhile.
   */
  async snapshot(): Promise<(() => Promise<void>) | undefined> {
    const { snapshot } = this.#options;
    if (!this.#isLogLong || (this.stored ?? snapshot) === undefined || !this.#mayWrite) return undefined;
    const { host } = this.#actor;
    this.#recorded = this.#replies = 0;
    this.isOverdue = false;
    this.#tell(packEntry(entryKinds.snapshotBegin));
    const whole = this.stored?.snapshot;
    if (whole !== undefined) return () => this.#write(whole);
    // Until a snapshot has replaced them, the events can still give such a field its right value.
    this.#restored?.check();
    const value = await host.inside(this.#actor, () => snapshot?.(this.#state));
    const isWhole = value !== undefined || (await this.#needsNothing());
    if (this.#recorded > 0 || !isWhole) return undefined;
    const loses = (): boolean =>
      losesStrays(this.#options, host.snapshotCodec, this.#rehearse, { state: this.#state, value });
    const bytes = this.#packWhole(value, loses);
    return () => this.#write(bytes);
  }

  /**
   * `snapshot` may return undefined to skip this snapshot, or by mistake. That replaces the log only if it is sure to
   * give the same state.
   */
  async #needsNothing(): Promise<boolean> {
    const { host } = this.#actor;
    const { snapshotCodec } = host;
    try {
      // Only plain data can be compared, and its `restore` has no reason to open anything.
      if (!isDeepStrictEqual(snapshotCodec.unpack(snapshotCodec.pack(this.#state)), this.#state)) return false;
      return isDeepStrictEqual(await host.inside(this.#actor, () => this.#rehearse(undefined)), this.#state);
    } catch {
      return false;
    }
  }

  /** Each piece waits for the previous one, so that the log does not fall behind. */
  async #write(bytes: Uint8Array): Promise<void> {
    if (this.#mayWrite) this.#writing = 'yes';
    if (this.#logged !== undefined) {
      const before = this.#logged.bytes;
      await this.#logged.write(bytes, () => this.#mayWrite);
      await this.#outlines?.renew(this.#logged.bytes - before);
    } else
      for (let at = 0; at < bytes.length && this.#mayWrite; at += pieceBytes)
        await this.#ask(packEntry(entryKinds.snapshotPiece, bytes.subarray(at, at + pieceBytes)));
    for (const record of this.keyed.records()) if (this.#mayWrite) await this.#save(record);
    if (this.#mayWrite) await this.#ask(packEntry(entryKinds.snapshotEnd));
    if (this.#mayWrite) this.#writing = 'no';
  }

  async #save(record: Uint8Array): Promise<void> {
    const { host, id } = this.#actor;
    host.send({ type: 'request', task: id, request: 0, operation: 'record', payload: record });
    await host.ask(this.#actor, 'saved', empty);
  }

  #tell(entry: Uint8Array): void {
    const { host, id } = this.#actor;
    host.send({ type: 'request', task: id, request: 0, operation: 'append', payload: entry });
  }

  #ask(entry: Uint8Array): Promise<unknown> {
    return this.#actor.host.ask(this.#actor, 'append', entry);
  }

  /** Applies the decoded events, like a later replay, and not the handler's objects, so that differences show at once. */
  #apply(packed: Uint8Array): void {
    const checks: Promise<void>[] = [];
    let isUntouched = true;
    this.#check.pay();
    try {
      for (const event of this.#unpack(packed)) {
        const check = this.#check.apply(this.#state, event);
        if (check !== undefined) checks.push(check);
        isUntouched = false;
      }
      this.#restored?.check();
    } catch (error) {
      if (!isUntouched || !(error instanceof NextStateError)) this.#actor.blame(error);
      throw error;
    } finally {
      if (checks.length > 0) this.output.waitFor(Promise.all(checks));
    }
  }

  #unpack(packed: Uint8Array): readonly unknown[] {
    return unpackState(
      this.#actor.host.snapshotCodec,
      packed,
      'list of events in the log',
      this.#options,
    ) as readonly unknown[];
  }
}
