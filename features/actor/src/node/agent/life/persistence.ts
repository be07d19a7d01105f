// Connects one actor to its stored state. Opens its log or snapshot for each activation, passes each message of a
// durable actor through an `OutputGate`, and handles reminders, deletion and the loss of the log.

import { messageOf } from '@muster/base';
import type { Timer } from '@muster/rexi';
import { ClusterError, ValueCodec } from '@muster/rexi';
import type { ActorRules, ExecutorEvents, JobView } from '@muster/worker/extension';
import type { ActorsOptions } from '../actors-options.ts';
import { StorageChangeGuard } from './storage-change-guard.ts';
import type { MessageLife } from '../journal/output-gate.ts';
import { OutputGate } from '../journal/output-gate.ts';
import type { Journal, JournalLoss } from '../journal/journal.ts';
import { packPage, readRange } from '../journal/journal-entry.ts';
import { readPointer, writePointer } from '../journal/outline-pointer.ts';
import type { ReminderRun } from '../reminders/schedule.ts';
import { SnapshotWriter } from '../snapshots/snapshot-writer.ts';
import type { OpenLog, DurableLifecycle } from '../journal/durable-lifecycle.ts';
import type { Message, Turn } from './message.ts';
import type { ActorDown } from '../../define/commands.ts';
import { homeOf, remindOf } from '../../define/commands.ts';
import { mayBeEndless } from './stop-deadline.ts';

interface PersistenceOptions extends ActorsOptions {
  readonly kind: string;
  readonly key: string;
  readonly name: string;
  readonly rules: ActorRules;
  readonly lifecycle: DurableLifecycle;
  /** The messages that wait or run. */
  readonly messages: ReadonlyMap<JobView, Message>;
  readonly end: (why: 'deleted' | 'moved') => void;
  readonly crash: (cause: string) => void;
}

const codec = new ValueCodec();

/**
 * Keeps the state of one actor between activations: in a log if its kind is durable, otherwise in snapshots, if it has
 * any.
 */
export class Persistence {
  readonly snapshots: SnapshotWriter;
  /** Until when its start has last waited for PostgreSQL. Infinity: it does now. */
  waitedUntil: number = -Infinity;
  readonly #options: PersistenceOptions;
  readonly #storageGuard: StorageChangeGuard;
  #rules: ActorRules;
  /** The log of the current activation, for a durable actor. */
  #journal: Journal | undefined;
  #openLog: OpenLog | undefined;
  readonly #remindJob: string;
  /** Why the current activation has lost its log. */
  #loss: JournalLoss | undefined;

  constructor(options: PersistenceOptions) {
    this.#options = options;
    this.#rules = options.rules;
    this.#remindJob = remindOf(options.kind);
    this.snapshots = new SnapshotWriter(options);
    const { clock, note, logs, name, lifecycle } = options;
    this.#storageGuard = new StorageChangeGuard({
      clock,
      note,
      logs,
      name,
      snapshots: this.snapshots,
      answers: lifecycle.answers,
    });
  }

  /** Resolves with the start arguments of an activation with these rules. @throws ClusterError `unavailable` */
  open(rules: ActorRules, signal: AbortSignal): Promise<Uint8Array> {
    this.#rules = rules;
    if (rules.durable) return this.#waitFor(this.#beginJournal(signal));
    // The kind may have been durable in the previous activation.
    void this.#journal?.close().catch(() => undefined);
    this.#journal = undefined;
    const args = (): Promise<Uint8Array> =>
      this.snapshots.args(rules.snapshotMs > 0, () => this.#storageGuard.expectNoLog());
    const limiter =
      rules.snapshotMs > 0 && this.#options.snapshotsInLogs === true && this.#options.logs.activationLimiter;
    return limiter ? this.#waitFor(limiter.pass(args, signal)) : args();
  }

  /** Takes over the log, even from another node that still runs the actor. @throws ClusterError `unavailable` */
  async #beginJournal(signal: AbortSignal): Promise<Uint8Array> {
    const { lifecycle, logs, kind, key } = this.#options;
    await this.#journal?.close();
    this.#loss = undefined;
    const isGuarded = this.#rules.isOwn !== true;
    let search: Promise<boolean> | undefined;
    const take = async (): Promise<void> => {
      // Only a new actor needs the answer, but now it comes in the same statement as the end of the log.
      if (isGuarded && logs.joinsReads && this.#options.snapshotsInLogs === true) search = this.snapshots.exists();
      search?.catch(() => undefined);
      const life: OpenLog = await lifecycle.open({ kind, rules: this.#rules }, key, (loss) =>
        this.#lostLog(life.journal, loss),
      );
      [this.#openLog, this.#journal] = [life, life.journal];
      await life.journal.begin();
    };
    try {
      if (this.#rules.claimMs !== undefined) await this.#options.claim?.(kind, this.#rules.claimMs);
      const limiter = this.#rules.isOwn === true ? undefined : logs.activationLimiter;
      await (limiter?.pass(take, signal) ?? take());
    } catch (cause) {
      const text = messageOf(cause);
      throw new ClusterError('unavailable', `its log cannot be used: ${text}`, { cause });
    }
    const isBlank = this.#journal?.isUnwritten === true;
    if (isBlank && isGuarded) await this.#storageGuard.expectNoSnapshot(search);
    // An executor of 0.6 refuses features without their flags.
    const flags = { handles: true, confirms: true, plans: true, steps: true, timers: true, recurs: true };
    return codec.pack({ key, ...flags, reads: true, isBlank });
  }

  #waitFor<T>(answer: Promise<T>): Promise<T> {
    const { logs, clock } = this.#options;
    if (logs.activationLimiter === undefined) return answer;
    this.waitedUntil = Infinity;
    return answer.finally(() => (this.waitedUntil = clock.now()));
  }

  get replayedBytes(): number {
    return this.#journal?.replayedBytes ?? 0;
  }

  /** Handles a request of the actor's own task to its log. */
  async operate(operation: string, payload: Uint8Array): Promise<Uint8Array> {
    const journal = this.#journal as Journal;
    if (operation === 'replay' && this.#rules.isOwn === true) return this.#waitFor(journal.page());
    if (operation === 'replay') return this.#waitFor(journal.page().then((page) => this.#storageGuard.replayed(page)));
    if (operation === 'saved') return journal.saved().then(() => payload);
    if (operation === 'position') return packPage(journal.nextPosition, []);
    if (operation === 'entries') return journal.entries(...readRange(payload));
    if (operation === 'outline') return this.#outline(journal, payload);
    if (operation === 'skip') return journal.skipTo(Number(Buffer.from(payload).toString()));
    if (operation === 'append') return journal.append(payload);
    const refusal = operation === 'remind' ? this.#openLog?.schedule?.remind(payload) : undefined;
    if (refusal !== undefined) throw refusal;
    if (operation !== 'remind') journal.record(payload, () => undefined);
    if (journal.pendingWork.usedUntil === undefined) this.#openLog?.schedule?.use();
    return payload;
  }

  /** Writes an outline. Without one, it returns the pointer to the newest. */
  async #outline(journal: Journal, outline: Uint8Array): Promise<Uint8Array> {
    const { logs, name } = this.#options;
    if (outline.length === 0) return readPointer(await logs.store(), name);
    const position = await journal.writeSkipped(outline);
    await writePointer(await logs.store(), name, position, outline);
    return new Uint8Array(0);
  }

  /** Called when the activation has its state. */
  up(): void {
    // This activation does not write when it is used, so a later one with an expiry must not count from an earlier use.
    if (this.#rules.expireMs === undefined && this.#journal?.pendingWork.usedUntil !== undefined)
      this.#journal.change({ usedUntil: null });
    this.#openLog?.schedule?.begin();
    const waiting = this.#journal?.pendingWork.outbox.size ?? 0;
    if (waiting > 0 && this.#openLog?.schedule === undefined)
      this.#options.note('message-waits', {
        actor: this.#options.name,
        waiting,
        cause: 'Its kind needs "sends: true".',
      });
  }

  /** Gives the message its turn, unless the log alone answers it. The output of a durable actor waits for the log. */
  deliver(message: Message, turn: Turn, handlerEnded: () => void): void {
    const life = this.#openLog;
    const journal = this.#journal;
    if (life !== undefined && message.job.entry.actor?.order === 'delete') return this.#delete(message, life);
    const isReminder = message.job.entry.name === this.#remindJob;
    const due = isReminder ? life?.schedule?.deliver() : undefined;
    // Another service has delivered the reminder. The answer waits, because the next message would start within this
    // call.
    if (isReminder && due === undefined)
      return this.#options.clock.soon(() => this.#options.answer(message.job, { reason: 'none' }));
    life?.schedule?.use();
    message.hasStarted = true;
    if (life === undefined || journal === undefined) return message.turn(turn);
    const { executor, actor, failed } = turn;
    const effects = this.#effectsOf(message.job, life, due?.run);
    // Built-in actors ask their log themselves.
    const isContested = this.#options.isContested === true && this.#rules.isOwn !== true;
    const hold = (events: ExecutorEvents): ExecutorEvents =>
      (message.outputGate = new OutputGate({
        events,
        journal,
        life: effects,
        executor,
        failed,
        handlerEnded,
        isContested,
      }));
    message.turn({ executor, actor, failed, halt: turn.halt, hold, args: due?.args });
  }

  /**
   * The effects that one message may have on its durable actor. A reminder is consumed with the first events of its
   * handler, or when that returns.
   */
  #effectsOf(job: JobView, life: OpenLog, run: ReminderRun | undefined): MessageLife {
    const { journal, schedule } = life;
    let hasFailed = false;
    const ended = (why?: string): void => {
      if (run === undefined || hasFailed) return;
      hasFailed = why !== undefined;
      if (!hasFailed && run.isHandled === true) schedule?.saving(run, (changes) => journal.change(...changes));
      schedule?.ended(run, why);
    };
    const handled = (): void => {
      if (run !== undefined && !hasFailed) run.isHandled = true;
    };
    return {
      record: (events, saved, sent) => {
        if (schedule === undefined) return journal.record(events, saved);
        const changes = sent?.length ? schedule.send(sent) : undefined;
        if (run === undefined) journal.record(events, saved, [], changes);
        else schedule.saving(run, (beside) => journal.record(events, saved, beside, changes));
        schedule.use();
      },
      change: (operation, payload) => {
        if (operation === 'delete') return this.#erase(life, job);
        const refusal = schedule?.remind(payload, run);
        if (refusal === undefined) return undefined;
        ended(refusal.text);
        this.#options.fail(job, refusal);
        return refusal;
      },
      returned: () => {
        handled();
        ended();
        schedule?.use();
      },
      handled,
      ended,
    };
  }

  /** Handles the command `wake`. Answers `due` if a reminder is due. An actor that has expired is deleted. */
  async wake(args: Uint8Array, isInUse: () => boolean): Promise<ActorDown> {
    const life = this.#openLog;
    if (life?.schedule === undefined) return { reason: 'none' };
    if (life.journal.isErased) return { reason: 'later' };
    if (isInUse()) life.schedule.use();
    return life.schedule.wake(args, () => isInUse() || life !== this.#openLog || this.#erase(life));
  }

  whenSaved(then: () => void): void {
    if (this.#journal === undefined) then();
    else this.#journal.whenSaved(then);
  }

  /** The error that sends a waiting message to the node that has taken the log. Undefined: the log was not lost. */
  redirection(): ClusterError | undefined {
    return this.#loss && lossError(this.#options, this.#loss, true);
  }

  /** Resolves when another node could start the actor. */
  close(): Promise<unknown> {
    return Promise.all([this.snapshots.flush(), this.#journal?.close()]);
  }

  /**
   * Deletes the actor. It stops when its messages have ended. Messages that run for longer than `stopMs` fail, and
   * concurrent streams other than `by` at once.
   */
  #erase(life: OpenLog, by?: JobView): void {
    const { lifecycle, clock, fail, name } = this.#options;
    if (life.journal.isErased) return;
    lifecycle.erase(name, life);
    const text = `The actor ${name} was deleted while this message was running.`;
    const error = new ClusterError('executor_lost', text, { detail: 'deleted' });
    life.journal.whenSaved(() => {
      const endAfter = (ms: number, is: (job: JobView) => boolean): Timer =>
        clock.after(ms, () => this.#running(life.journal).forEach(({ job }) => is(job) && fail(job, error)));
      endAfter(0, (job) => job !== by && !job.hasReturned && mayBeEndless(job));
      endAfter(this.#rules.stopMs, () => true);
    });
    this.#options.end('deleted');
  }

  /** Carries out the command `delete` once it is its turn. */
  #delete(message: Message, life: OpenLog): void {
    const { answer, fail, name } = this.#options;
    this.#erase(life);
    life.journal.saved().then(
      () => answer(message.job, { reason: 'deleted' }),
      (cause: unknown) => {
        const text = `The actor ${name} has lost its log, and may not be deleted. Try again.`;
        fail(message.job, new ClusterError('unavailable', text, { detail: 'log', cause }));
      },
    );
  }

  /**
   * Called when the actor can record nothing more. If another activation has taken over the log, this one ends, and its
   * messages go there. Messages that have recorded events fail, because a repetition would record them twice.
   */
  #lostLog(journal: Journal, loss: JournalLoss): void {
    const { name, note, fail, messages } = this.#options;
    const { cause, isTaken } = loss;
    // Replies of an activation that has crashed may still wait for its log.
    const isCurrent = journal === this.#journal;
    if (isCurrent) this.#loss = loss;
    if (isCurrent) note('actor-log-lost', { actor: name, cause });
    for (const { job, outputGate } of [...messages.values()]) {
      if (outputGate?.journal === journal) fail(job, lossError(this.#options, loss, isTaken && !outputGate.hasEffects));
    }
    if (!isCurrent) return;
    if (isTaken) this.#options.end('moved');
    else this.#options.crash(cause);
  }

  /** The messages that have started with this log. */
  #running(journal: Journal): Message[] {
    return [...this.#options.messages.values()].filter(({ outputGate }) => outputGate?.journal === journal);
  }
}

/** The error for a message to an actor that has lost its log. `isUndone`: it has had no effect, so it may be sent to the actor's new node. */
function lossError(
  { name, logs, isContested }: PersistenceOptions,
  { cause, owner }: JournalLoss,
  isUndone: boolean,
): ClusterError {
  const text = `The actor ${name} was stopped: ${cause}.${isUndone ? '' : ' Events of this message may have been stored.'}`;
  // A node of the same name belongs to another copy of the service. The caller cannot go there, so it starts the actor anew.
  const detail = isContested === true && owner === logs.node ? 'elsewhere' : homeOf(owner);
  return new ClusterError(isUndone ? 'maintenance' : 'executor_lost', text, { detail });
}
