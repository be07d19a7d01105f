import { backoffDelay, systemEntropy } from '@muster/base';
import type { Delivery, FailedMessageCommand, Receipt, WakeArgs } from '@muster/rexi';
import { ClusterError, ValueCodec } from '@muster/rexi';
import type { PendingWorkChange, Reminder } from './pending-work.ts';
import { readChange } from './pending-work.ts';
import type { DueIndex } from './due-index.ts';
import type { Failed } from './failed.ts';
import { factsOf, failedName, failedOf } from './failed.ts';
import type { Journal } from '../journal/journal.ts';
import type { DueNotifier } from './due-notifier.ts';
import type { OutboxChange, Outgoing } from './outbox.ts';

// Runs the reminders, the sent messages and the expiry of one durable actor on its node. The steps of a reminder:
//
//   Schedule.remind    records it in the actor's log, whose `PendingWork` lists all that are open
//   DueIndex           tells coordinators which actors to wake, also those that do not run
//   Schedule.deliver   gives a due reminder to the message that a coordinator has sent for it
//   Schedule.saving    removes it with its handler's first events; a `Failed` replaces it until the handler returns
//
// And a message of `ctx.send`:
//
//   Schedule.send      puts it into the `Outbox`, with the events of its sender
//   DueNotifier        answers the long poll of a coordinator with that sender
//   Schedule.wake      gives it to a coordinator, which calls the receiver, and comes back with a receipt
//   KeyedTask          runs the receiver's handler, unless the receiver has handled the message before
//
// A reminder or message that fails is retried, unless its handler has saved something. Then `PendingWork` keeps it as
// failed, until an operator decides.

export interface ScheduleOptions {
  readonly journal: Journal;
  readonly index: DueIndex;
  readonly dueNotifier: DueNotifier;
  readonly kind: string;
  readonly key: string;
  /** Undefined: the actor does not expire. */
  readonly expireMs: number | undefined;
  /** Milliseconds since the epoch. */
  readonly now: () => number;
  readonly note: (event: 'message-waits' | 'message-failed' | 'too-many-failed', facts: object) => void;
}

/** The delivery of one reminder. */
export interface ReminderRun {
  readonly reminder: Reminder;
  /** Its handler has returned, although its last events may still come. */
  isHandled?: boolean;
  /** The reminder that its handler has set under the same name, or that it has cancelled its own. */
  successor?: Reminder | 'none';
  /** The failure that replaces it in the log, because its handler has saved something. */
  kept?: Failed;
}

/** The answer to the command `wake`. `resolved`: how many failures were repeated or discarded. */
export interface WakeAnswer {
  readonly reason: string;
  readonly deliveries?: Delivery[];
  readonly resolved?: number;
}

/** An executor's request for a reminder at a time or after a delay. Without either, it cancels the reminder. */
interface ReminderRequest {
  readonly name: string;
  readonly at?: number;
  readonly ms?: number;
  readonly every?: number;
  readonly message: Uint8Array;
}

const codec = new ValueCodec();
/** Milliseconds until a reminder whose delivery has begun, or a message that has failed, is due again. */
const backoff = { first: 1_000, max: 600_000 };
/** The backoff for a message whose coordinator has not come back. */
const afterSilence = { first: 5_000, max: 60_000 };
/** Up to this many failed attempts are not reported, since they are normal in a deployment. */
const quietAttempts = 2;
const maxErrorLength = 500;
const interrupted = 'Its handler has saved changes, and has not returned.';
/** All reminders of an actor are in the node's memory, and are written again with each snapshot. */
const [maxReminders, maxBytes] = [10_000, 16 * 1024 * 1024];
/** The last use is written once in this fraction of `expireMs`. An actor expires up to that much later. */
const slack = 1 / 8;

/**
 * Manages the reminders, the sent messages and the expiry of one activation, and keeps the `DueIndex` in step with the
 * actor's log. Create it before the journal begins.
 */
export class Schedule {
  readonly #options: ScheduleOptions;
  /** The time of this activation's mark (its wake-up entry in `DueIndex`). Never later than the pending work. */
  #markedAt = Infinity;
  /** Resolves when that mark is durable. */
  #marking: Promise<unknown> | undefined;
  /** Marks of earlier activations, and earlier marks of this one. */
  #outdated: number[];
  #run: ReminderRun | undefined;

  constructor(options: ScheduleOptions) {
    this.#options = options;
    this.#outdated = options.index.idsOf(options.key);
  }

  /** Answers the command `wake`. `erase` deletes the actor, if it has expired. @throws LogError, ClusterError */
  async wake(args: Uint8Array, erase: () => void): Promise<WakeAnswer> {
    const { journal, now } = this.#options;
    const { takes = 0, receipt, failed } = Object(args.length === 0 ? undefined : codec.unpack(args)) as WakeArgs;
    if (receipt !== undefined) this.#received(receipt);
    this.#keepInterrupted();
    const resolved = failed && this.#resolve(failed);
    const deliveries = this.#handOut(takes);
    const isDue = (journal.pendingWork.first?.dueAt ?? Infinity) <= now();
    // The receipt of a delivery corrects the index. If that takes long, the mark names the actor once more.
    if (!isDue && deliveries.length === 0) await this.#settle(erase);
    else if ((receipt ?? failed) !== undefined || deliveries.length > 0) await journal.saved();
    return {
      reason: isDue ? 'due' : 'none',
      ...(deliveries.length > 0 && { deliveries }),
      ...(resolved !== undefined && { resolved }),
    };
  }

  get #isOver(): boolean {
    const { journal, expireMs, now } = this.#options;
    const { pendingWork, wasDeleted } = journal;
    if (pendingWork.reminders.size + pendingWork.outbox.size + pendingWork.failed.size > 0) return false;
    const stayedForMessages = wasDeleted && pendingWork.outbox.changes.length > 0;
    return stayedForMessages || pendingWork.nextAt(expireMs) <= now();
  }

  /** Returns the changes to record for these messages. The index names the actor first: after a crash, nothing else might start it. */
  send(sent: readonly Outgoing[]): OutboxChange[] {
    const { journal, dueNotifier, kind, key, now } = this.#options;
    const [{ outbox }, at] = [journal.pendingWork, Math.floor(now())];
    const refusal = outbox.refusalOf(sent);
    if (refusal !== undefined) return (journal.refuse(refusal), []);
    this.#ensureMark(at);
    if (this.#marking !== undefined) journal.writeAfter(this.#marking);
    dueNotifier.sent(kind, key);
    return outbox.adding(sent, at, () => Buffer.from(systemEntropy.bytes(12)).toString('base64url'));
  }

  /** Returns the due deliveries, and postpones each, so that it is retried if no receipt comes. */
  #handOut(max: number): Delivery[] {
    const { journal, now } = this.#options;
    const { outbox } = journal.pendingWork;
    const deliveries: Delivery[] = [];
    for (let line = outbox.first; line && line.dueAt <= now() && deliveries.length < max; line = outbox.first) {
      const { to, attempts, why } = line;
      if (attempts > quietAttempts && why === undefined) this.#report(to, attempts, 'The receiver has not answered.');
      journal.changeOutbox([
        { to, why, attempts: attempts + 1, dueAt: Math.ceil(now() + backoffDelay(afterSilence, attempts)) },
      ]);
      deliveries.push(outbox.deliveryTo(to));
    }
    return deliveries;
  }

  #received(receipt: Receipt): void {
    const { journal, now } = this.#options;
    const { to, done, why } = receipt;
    const line = journal.pendingWork.outbox.lineOf(receipt);
    if (line === undefined || this.#keepMessage(receipt)) return;
    const hasAdvanced = done >= line.next;
    if (why === undefined)
      return journal.changeOutbox(hasAdvanced ? [{ to, done, attempts: 0, dueAt: Math.floor(now()) }] : []);
    const attempts = hasAdvanced ? 1 : Math.max(1, line.attempts);
    journal.changeOutbox([{ to, done, why, attempts, dueAt: Math.ceil(now() + backoffDelay(backoff, attempts - 1)) }]);
    if (attempts > quietAttempts || receipt.code === 'job_failed') this.#report(to, attempts, why);
  }

  #report(to: string, attempts: number, cause: string): void {
    const { journal, note } = this.#options;
    note('message-waits', { to, attempts, waiting: journal.pendingWork.outbox.size, cause });
  }

  /**
   * Removes a message that must not run again from its queue, so that later ones pass it. False: the receipt has none,
   * or no more failures fit.
   */
  #keepMessage({ to, failed: number, why = '' }: Receipt): boolean {
    const { journal, now } = this.#options;
    const sent = number === undefined ? undefined : journal.pendingWork.outbox.messageTo(to, number);
    if (number === undefined || sent === undefined || !this.#hasRoomForFailure()) return false;
    const at = Math.floor(now());
    const failed = failedOf({ number, to, handler: sent.handler, carrier: sent.carrier, why }, at, sent.message);
    journal.changeOutbox([{ to, done: number, attempts: 0, dueAt: at }], failed);
    this.#reportFailed(failed);
    return true;
  }

  #hasRoomForFailure(): boolean {
    const { journal, note } = this.#options;
    const { hasRoomForFailure, failed } = journal.pendingWork;
    if (!hasRoomForFailure) note('too-many-failed', { failed: failed.size });
    return hasRoomForFailure;
  }

  #reportFailed(kept: Failed): void {
    for (const { why, at: _, ...facts } of factsOf(kept))
      this.#options.note('message-failed', { ...facts, cause: why });
  }

  #keepReminder(kept: Failed, why: string): void {
    const failed = { ...kept, failed: { ...kept.failed, why: why.slice(0, maxErrorLength) } };
    this.#options.journal.change(failed);
    this.#reportFailed(failed);
  }

  /** Records as failed the reminders whose handlers saved changes but never returned, as in a crash. */
  #keepInterrupted(): void {
    const { pendingWork, isErased } = this.#options.journal;
    if (isErased) return;
    for (const kept of [...pendingWork.failed.values()])
      if (kept.failed.why === undefined && kept !== this.#run?.kept) this.#keepReminder(kept, interrupted);
  }

  /** Repeats or discards failures on an operator's command. Returns their number. */
  #resolve({ do: what, number }: FailedMessageCommand): number {
    const { journal } = this.#options;
    const all = [...journal.pendingWork.failed.values()].filter(({ failed }) => failed.why !== undefined);
    const chosen = all.filter(({ failed }) => failed.number === (number ?? failed.number));
    for (const kept of chosen)
      if (what === 'repeat') this.#repeat(kept);
      else journal.change({ removed: kept.name });
    return chosen.length;
  }

  #repeat({ name: removed, at, message, failed }: Failed): void {
    const { journal, now } = this.#options;
    if ('to' in failed) {
      const { to, handler, carrier } = failed;
      return journal.changeOutbox(this.send([{ to, handler, message, ...(carrier && { carrier }) }]), { removed });
    }
    const dueAt = Math.floor(now());
    const isTaken = journal.pendingWork.reminders.has(failed.reminder);
    const names = isTaken
      ? { name: `$repeated ${failed.number}`, formerName: failed.reminder }
      : { name: failed.reminder };
    journal.change({ ...names, at, attempts: 1, dueAt, message }, { removed });
    this.#ensureMark(dueAt);
  }

  /** Called after the log was read. An activation relies on no mark of another, which may have failed to write it. */
  begin(): void {
    // An activation without a log has fenced no other, so the marks may belong to one that writes.
    if (this.#options.journal.isBlank) this.#outdated = [];
    this.#keepInterrupted();
    this.#ensureMark(this.#options.journal.pendingWork.nextAt(this.#options.expireMs));
  }

  /** Records that the actor is in use, which postpones its expiry. */
  use(): void {
    const { journal, expireMs, now } = this.#options;
    if (expireMs === undefined || journal.isBlank || now() <= (journal.pendingWork.usedUntil ?? -Infinity)) return;
    const usedUntil = Math.ceil(now() + expireMs * slack);
    this.#change({ usedUntil }, usedUntil + expireMs);
  }

  /**
   * Sets or cancels a reminder. Returns an error if the actor has too many. The reminder that is being delivered is
   * replaced or removed only when it is consumed, because it must be retried if its handler fails.
   */
  remind(payload: Uint8Array, run?: ReminderRun): ClusterError | undefined {
    const { journal, now } = this.#options;
    const {
      name,
      ms,
      every,
      at = ms === undefined ? undefined : Math.ceil(now() + ms),
      message,
    } = readChange(payload) as ReminderRequest;
    const { reminders, bytes } = journal.pendingWork;
    const before = reminders.get(name);
    const isRunning = run !== undefined && run.reminder === before;
    if (at === undefined && isRunning) run.successor = 'none';
    else if (at === undefined && before !== undefined) {
      journal.change({ removed: name });
      // The expiry may come before the reminder that has held it off.
      if (reminders.size === 0) this.#ensureMark(journal.pendingWork.nextAt(this.#options.expireMs));
    }
    if (at === undefined) return undefined;
    const count = reminders.size + (before ? 0 : 1);
    if (count > maxReminders || bytes - (before?.message.length ?? 0) + message.length > maxBytes) {
      const text = `An actor may have ${maxReminders} reminders with ${maxBytes} bytes, and has ${reminders.size} with ${bytes}. The reminder "${name}" was not set.`;
      return new ClusterError('overloaded', text, { detail: 'reminders' });
    }
    const reminder = { name, at, attempts: 0, dueAt: at, message, ...(every !== undefined && { every }) };
    if (isRunning) run.successor = reminder;
    else this.#change(reminder, at);
    return undefined;
  }

  /**
   * Begins to deliver the first due reminder. It is put off at once, so that it comes again later if its handler fails, however that happens.
   * Returns it with the arguments of the handler.
   */
  deliver(): { readonly run: ReminderRun; readonly args: Uint8Array } | undefined {
    const { journal, now } = this.#options;
    const { first } = journal.pendingWork;
    if (first === undefined || first.dueAt > now()) return undefined;
    const dueAt = Math.ceil(now() + backoffDelay(backoff, first.attempts));
    const reminder = { ...first, attempts: first.attempts + 1, dueAt };
    journal.change(reminder);
    this.#run = undefined;
    this.#keepInterrupted();
    if (!this.#hasRoomForFailure()) return undefined;
    const { formerName: name = reminder.name, at, attempts: attempt, message } = reminder;
    this.#run = { reminder };
    return { run: this.#run, args: codec.pack({ name, at, attempt, message }) };
  }

  /** The handler of the reminder saves something, or has returned. Calls `write` with the changes that belong to that. */
  saving(run: ReminderRun, write: (changes: readonly PendingWorkChange[]) => void): void {
    const { journal, now } = this.#options;
    const { reminder } = run;
    const isOpen = journal.pendingWork.reminders.get(reminder.name) === reminder;
    const successor = isOpen && run.successor !== 'none' ? (run.successor ?? recurrenceOf(reminder, now())) : undefined;
    write([...(isOpen ? [successor ?? { removed: reminder.name }] : []), ...this.#keeping(run)]);
    if (successor !== undefined) this.#ensureMark(successor.dueAt);
  }

  #keeping(run: ReminderRun): PendingWorkChange[] {
    const { journal, now } = this.#options;
    const { kept, reminder } = run;
    if (run.isHandled === true)
      return kept && journal.pendingWork.failed.get(kept.name) === kept ? [{ removed: kept.name }] : [];
    if (kept !== undefined) return [];
    let number = Math.floor(now());
    while (journal.pendingWork.failed.has(failedName(number))) number += 1;
    run.kept = failedOf({ number, reminder: reminder.formerName ?? reminder.name }, reminder.at, reminder.message);
    return [run.kept];
  }

  /** The message of the reminder is over. `why`: its error, if it has one. */
  ended(run: ReminderRun, why?: string): void {
    const { pendingWork, isErased } = this.#options.journal;
    if (run === this.#run) this.#run = undefined;
    if (why !== undefined && run.kept !== undefined && !isErased && pendingWork.failed.get(run.kept.name) === run.kept)
      this.#keepReminder(run.kept, why);
  }

  /**
   * After a wake-up with nothing due: replaces the actor's marks with its real next due time, and erases the actor if
   * it is finished. @throws LogError, ClusterError
   */
  async #settle(erase: () => void): Promise<void> {
    const { journal, index, key, expireMs } = this.#options;
    await index.refresh();
    const known = index.idsOf(key);
    if (this.#isOver) erase();
    const at = (this.#markedAt = journal.pendingWork.nextAt(expireMs));
    await journal.saved();
    if (known.length > 0 || at < Infinity) await this.#mark(at, known);
  }

  /** The actor is being deleted. A mark that stays is dropped when it is due. */
  forget(): void {
    const { journal, index, key } = this.#options;
    if (journal.pendingWork.hasSent) return;
    const known = [...new Set([...this.#outdated, ...index.idsOf(key)])];
    if (known.length > 0) journal.waitFor(journal.saved().then(() => index.mark(key, Infinity, known).catch(() => 0)));
  }

  #change(change: PendingWorkChange, at: number): void {
    this.#options.journal.change(change);
    this.#ensureMark(at);
  }

  /** Ensures that the index has a mark at this time or earlier. Output waits until the mark is durable. */
  #ensureMark(at: number): void {
    const { journal } = this.#options;
    if (at >= this.#markedAt) return;
    this.#markedAt = at;
    const marked = (this.#marking = this.#mark(at, this.#outdated.splice(0)));
    if (journal.hasLog) return journal.waitFor(marked);
    // Until the log exists, another activation may find none, and drop the mark.
    const again = async (): Promise<unknown> => journal.isLost || this.#mark(this.#markedAt, this.#outdated.splice(0));
    const saved = new Promise<void>((resolve) => journal.whenSaved(resolve));
    journal.waitFor(Promise.all([marked, saved]).then(again));
  }

  async #mark(at: number, drop: readonly number[]): Promise<void> {
    const { index, dueNotifier, kind, key } = this.#options;
    const id = await index.mark(key, at, drop);
    dueNotifier.marked(kind, at);
    this.#outdated = [...this.#outdated.filter((each) => !drop.includes(each)), ...(at < Infinity ? [id] : [])].slice(
      -16,
    );
  }
}

/** The next time of a recurring reminder that is still to come. */
function recurrenceOf(reminder: Reminder, now: number): Reminder | undefined {
  const { at: last, every } = reminder;
  if (every === undefined) return undefined;
  const at = Math.ceil(last + every * (Math.floor(Math.max(0, now - last) / every) + 1));
  return { ...reminder, at, dueAt: at, attempts: 0 };
}
