import type { Timer } from '@muster/base';
import type { ActorFacts } from '@muster/rexi';
import { Alarm } from './alarm.ts';
import { ClusterError } from '@muster/rexi';
import type { ActorRules, Crash, Failure, JobView, SupervisorEnd } from '@muster/worker/extension';
import { errorOf, Supervisor } from '@muster/worker/extension';
import type { ActorEnd } from '../../define/actor.ts';
import type { ActorEffect, Refusal } from './actor-core.ts';
import { ActorCore, errorFor } from './actor-core.ts';
import type { ActorInfo, ActorsOptions } from '../actors-options.ts';
import type { KeepingOptions } from '../snapshots/snapshot-writer.ts';
import type { ActivationOptions } from './activation.ts';
import { crashBehind } from './crash.ts';
import { Activation } from './activation.ts';
import type { DurableLifecycle } from '../journal/durable-lifecycle.ts';
import type { Message, MessageListener } from './message.ts';
import type { ActorDown, ActorExit } from '../../define/commands.ts';
import { nameOf, unreachable } from '../../define/commands.ts';
import { mayBeEndless, StopDeadline } from './stop-deadline.ts';
import { Persistence } from './persistence.ts';
import { hasSnapshots, keepsState } from '../../define/actor-rules.ts';
import type { ActorEvictor } from '../actor-evictor.ts';
import { Supervision } from './supervision.ts';
import type { Watcher } from './watchers.ts';
import { Watchers } from './watchers.ts';
import { isSubscription, remindOf } from '../../define/commands.ts';

// Runs one actor on its node, from its first message to its end, across crashes and restarts:
//
//   enter       gives a message to `ActorCore`, which has the mailbox and decides what happens next
//   #perform    carries out the core's decisions
//   #start      lets a supervisor start an `Activation`: one lifetime of the actor, in one executor
//   #run        gives a message its turn, through `Persistence`, which has the snapshot or the log
//   #crashed    tells the `Watchers`, while the supervisor starts the next activation
//   #ended      follows the last activation, once its state is stored

const ofLink = 'the linked actor';
/** The interval at which a queue that reads its log says so. It is shorter than a runner waits for an answer. */
const readingMs = 3_000;

export interface LiveActorOptions extends ActorsOptions, Pick<KeepingOptions, 'pin'> {
  readonly kind: string;
  readonly key: string;
  readonly rules: ActorRules;
  readonly lifecycle: DurableLifecycle;
  readonly evictor: ActorEvictor;
  /** The rules of the current jobs module. Undefined: it does not contain the kind. */
  readonly newRules: () => ActorRules | undefined;
  /** The actor has ended, and nobody waits for it. */
  readonly forget: () => void;
}

/**
 * One actor of this node, across its activations. Carries out the decisions of `ActorCore`, and lets a supervisor
 * restart the actor after a crash.
 */
export class LiveActor {
  readonly name: string;
  readonly #options: LiveActorOptions;
  readonly #isRegular: boolean;
  readonly #core: ActorCore<Message>;
  readonly #messages: Map<JobView, Message> = new Map();
  readonly #exitListeners: (() => void)[] = [];
  /** Requests that wait for the end of the current activation. */
  readonly #watchers: Watchers = new Watchers();
  readonly #persistence: Persistence;
  #lazyStopDeadline: StopDeadline | undefined;
  /** Ends of linked actors that it has not been informed about yet. */
  readonly #pendingExits: ActorExit[] = [];
  /** The rules of the jobs module with which the current activation started. */
  #rules: ActorRules;
  #supervisor: Supervisor | undefined;
  #why: ActorEnd = 'closing';
  /** Its next activation is on another node, whose snapshots a late write from here would undo. */
  #isLeaving = false;
  /** It has ended, and tries again to store its last snapshot. */
  #isStoring = false;
  #activation: Activation | undefined;
  /** Withdraws the offer of its executor. */
  #withdraw: (() => void) | undefined;
  readonly #since: number;
  /** Why it crashed last. */
  #lastCrash: string | undefined;
  /** No caller, watcher or link has learned of that crash. */
  #isUnheard = false;
  /** The error after which its supervisor has given up. */
  #fatal: Crash | undefined;
  readonly #alarm: Alarm;
  /** Set while a queue reads its log. */
  #reading: Timer | undefined;

  constructor(options: LiveActorOptions) {
    this.#options = options;
    this.name = nameOf(options);
    this.#isRegular = options.evictor.hasEnded(this.name);
    this.#alarm = new Alarm(options.clock, () => this.#perform(this.#core.tick(this.#now)));
    this.#since = options.clock.now();
    this.#rules = options.rules;
    this.#core = new ActorCore(options.rules);
    this.#persistence = new Persistence({
      name: this.name,
      messages: this.#messages,
      end: (why) => this.#perform(this.#core.end(why, this.#now)),
      crash: (cause) => this.#activation && this.#crash(this.#activation, cause),
      ...options,
    });
    this.#perform(this.#core.begin());
  }

  /** Made on first use, since an idle actor should be small. */
  get #stopDeadline(): StopDeadline {
    const { clock, fail } = this.#options;
    return (this.#lazyStopDeadline ??= new StopDeadline({
      clock,
      fail,
      name: this.name,
      running: () => this.#running(),
      dismiss: (job) => this.#dismiss(job),
      admit: () => this.#admit(),
    }));
  }

  get info(): ActorInfo {
    const { kind, key } = this.#options;
    const { phase, waiting, running } = this.#core;
    return { kind, key, phase, waiting, running };
  }

  /** The facts about the actor for observers. */
  get facts(): ActorFacts {
    return {
      ...this.info,
      restarts: this.#supervisor?.which()[0]?.restarts ?? 0,
      age: Math.round(this.#now - this.#since),
      ...(this.#lastCrash !== undefined && { cause: this.#lastCrash.slice(0, 256) }),
      linked: this.#watchers.areLinks,
    };
  }

  /** Whether its next activation continues with the same state. */
  get keeps(): boolean {
    return keepsState(this.#rules);
  }

  /** Whether its state is newer than the snapshot from which another node would start it. */
  get owesSnapshot(): boolean {
    return (
      hasSnapshots(this.#rules) && (this.#activation?.owesSnapshot === true || this.#persistence.snapshots.isBehind)
    );
  }

  enter(job: JobView, listener: MessageListener, joins: boolean = false): void {
    const { concurrent = false, order } = job.entry.actor ?? {};
    const isListener = concurrent && order === undefined && job.entry.stream;
    const message = { job, ...listener, concurrent: concurrent && order === undefined, isListener };
    this.#messages.set(job, message);
    this.#checkExecutor();
    this.#perform(this.#core.arrive(message, joins && this.#activation?.hasAlike(job.entry) !== false));
  }

  /** Called when the index lists the actor as due. If it is starting or ending, the index lists it again. */
  wake(args: Uint8Array): Promise<ActorDown> {
    const { phase } = this.#core;
    if (phase !== 'ready' && phase !== 'busy') return Promise.resolve({ reason: 'later' });
    return this.#persistence.wake(
      args,
      () => this.#core.phase !== 'ready' || this.#core.running + this.#core.waiting > 0,
    );
  }

  /** Whether nobody would notice if it continued elsewhere. Subscriptions follow it. */
  get mayMove(): boolean {
    return this.#yields(this.#running().filter(({ entry }) => !isSubscription(entry)));
  }

  /** Whether it has messages or timers, other than endless streams. */
  get isActive(): boolean {
    const hasWork = this.#core.waiting > 0 || this.#running().some((job) => !mayBeEndless(job));
    return hasWork || this.#activation?.usesTimers !== false;
  }

  /** Whether it was told to end here. */
  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  /** Kills its running handlers, since it may start elsewhere now. Endless streams only listen. */
  halt(why: string): void {
    if (this.#running().some((job) => !job.hasReturned && !mayBeEndless(job))) this.kill(why);
  }

  kill(why: string): void {
    void this.#activation?.executor.kill(why);
  }

  /** Whether it is not running at all. */
  get isDown(): boolean {
    return this.#supervisor === undefined;
  }

  /** Whether it runs, or will if it is linked. */
  get isLinkable(): boolean {
    return !this.isDown || this.#isStoring;
  }

  /** Reports the end of the current activation once, unless the job leaves before. */
  watch(job: JobView, listener: (down: ActorDown) => void): void {
    this.#watchers.add(job, { told: listener });
  }

  /** Like `watch`, and also ends this actor if the other one has ended or may have. */
  link(job: JobView, other: ActorExit, listener: (down: ActorDown) => void): void {
    this.#watchers.add(job, { told: listener, linkedTo: nameOf(other), isEarly: this.#core.isPast });
    this.#hold();
  }

  /** The other actor of a link that this session created has ended. */
  exit({ session }: JobView, other: ActorExit): void {
    const link = this.#watchers.unlink(session, nameOf(other));
    if (link !== undefined) this.#exit(other, link);
  }

  leave(job: JobView): void {
    const link = this.#watchers.leave(job);
    if (link?.linkedTo !== undefined && job.lost !== undefined) this.#exit(unreachable(link.linkedTo, job.lost), link);
    this.#hold();
    const message = this.#messages.get(job);
    if (message === undefined) return;
    this.#messages.delete(job);
    if (!message.hasStarted) message.refuse(new ClusterError('cancelled', 'The message was cancelled.'));
    this.#checkExecutor();
    this.#perform(this.#core.left(message, this.#now));
  }

  /** Ends the actor when no message is running. Resolves when it has ended completely. */
  end(why: Exclude<ActorEnd, 'crashed'>): Promise<void> {
    return new Promise((resolve) => {
      this.#exitListeners.push(resolve);
      this.#isLeaving ||= why === 'closing' || why === 'moved';
      // Its state is safe, and its log may have to leave before a drain is over.
      if (this.#isLeaving && this.#rules.durable) this.#activation?.hurry();
      if (this.#supervisor === undefined && !this.#isStoring) return this.#notifyExit();
      if (why === 'moved') this.#stopDeadline.awaited(this.keeps);
      this.#perform(this.#core.end(why, this.#now));
    });
  }

  /** Ends the running messages of a durable actor at once, so that its log can leave the node. */
  evict(): void {
    if (this.#rules.durable) this.#stopDeadline.endAll((why) => void this.#activation?.executor.kill(why));
  }

  /** Its node drains, and it may need time for a last snapshot. `when`: the time that is left, in ms, or the stage of the drain. */
  hurry(when: number | 'late' | 'over'): void {
    if (!hasSnapshots(this.#rules)) return;
    if (typeof when === 'number') return this.#stopDeadline.drain(when, this.#rules.stopMs);
    return when === 'over' ? this.#stopDeadline.endConcurrent() : this.#stopDeadline.awaited(true);
  }

  #dismiss(job: JobView): void {
    const message = this.#messages.get(job);
    if (message !== undefined) this.#perform(this.#core.left(message, this.#now));
  }

  #admit(): void {
    for (const message of [...this.#messages.values()])
      if (!message.job.entry.stream && this.#activation?.hasAlike(message.job.entry) === true)
        this.#perform(this.#core.join(message));
  }

  /** The messages that have started. */
  #running(): JobView[] {
    return [...this.#messages.values()].flatMap(({ job, hasStarted }) => (hasStarted ? [job] : []));
  }

  get #now(): number {
    return this.#options.clock.now();
  }

  /** No message may start in a process that is about to end. */
  #checkExecutor(): void {
    if (this.#activation?.executor.ending === true) this.#crashed('its executor is ending');
  }

  /** An actor that is linked, or is to be told of an exit, does not become idle, and starts again if it has ended. */
  #hold(): void {
    this.#perform(this.#core.hold(this.#watchers.areLinks || this.#pendingExits.length > 0, this.#now));
  }

  /**
   * Handles the end of a linked actor. This actor ends in the same way: with a crash after a crash, otherwise when no
   * message is running, with its state saved. An early link does not concern the activation that ends. With `trapExit`,
   * it is told instead, as soon as it is ready.
   */
  #exit(other: ActorExit, { isEarly = false }: Pick<Watcher, 'isEarly'> = {}): void {
    const activation = this.#activation;
    if (this.#rules.traps && (activation === undefined || isEarly)) this.#pendingExits.push(other);
    else if (this.#rules.traps)
      activation?.tell(this.#options.nextTask(), other, (cause) => this.#crash(activation, cause));
    else if (isEarly) return;
    else if (other.reason === 'crashed' && activation !== undefined)
      this.#crash(activation, `${ofLink} ${nameOf(other)} crashed: ${other.cause}`);
    else this.#perform(this.#core.end('linked', this.#now));
  }

  #perform(effects: readonly ActorEffect<Message>[]): void {
    for (const effect of effects) this.#do(effect);
    if (this.#core.isAwaited) this.#stopDeadline.awaited(this.keeps);
    if (this.#core.isLeaving) this.#endSubscriptions();
    this.#offer();
    this.#alarm.ringBy(this.#core.nextAt);
  }

  /**
   * Subscriptions end last, so that they get all that the other messages publish. Their readers go on with the next
   * activation.
   */
  #endSubscriptions(): void {
    const activation = this.#activation;
    if (activation === undefined || activation.isDraining) return;
    const running = this.#running();
    if (running.length === 0 || !running.every(({ entry }) => isSubscription(entry))) return;
    activation.isDraining = true;
    for (const { task } of running) activation.executor.drained?.(task.id);
    this.#stopDeadline.awaited(true);
  }

  /** While it is idle and its state is stored, it offers its executor and its memory to others. */
  #offer(): void {
    const isOffered = this.keeps && this.#core.isIdle && !this.#core.isUnsaved;
    if (isOffered === (this.#withdraw !== undefined)) return;
    this.#withdraw?.();
    this.#withdraw = undefined;
    const executor = isOffered ? this.#activation?.executor : undefined;
    if (executor === undefined) return;
    const { executors, evictor } = this.#options;
    const give = (): void => this.#perform(this.#core.end('idle', this.#now));
    const withdraw = executors.offer?.(executor, give);
    this.#withdraw = () => (withdraw?.(), evictor.withdraw(this.name));
    // Only these are cheap to evict: any other actor would need a snapshot, or lose its timers.
    const isPassing = this.#rules.durable && !this.#isRegular && this.#activation?.usesTimers === false;
    if (this.#rules.isOwn !== true && this.#rules.idleMs > 0)
      evictor.offer(this.name, isPassing ? 'passing' : 'regular', give);
  }

  /** Whether the actor will free its executor after its current messages. Links and streams may last for ever. */
  #yields(running: readonly JobView[] = this.#running()): boolean {
    if (!this.keeps || this.#rules.isOwn === true || this.#watchers.areLinks || this.#core.isUnsaved) return false;
    return !running.some(({ entry }) => entry.stream);
  }

  #do(effect: ActorEffect<Message>): void {
    switch (effect.do) {
      case 'start':
        return this.#start();
      case 'run':
        return this.#run(effect.message);
      case 'refuse':
        return this.#refuse(effect.message, effect.refusal);
      case 'stop':
        this.#why = effect.why;
        this.#activation?.setStopReason(effect.why);
        return void this.#supervisor?.close();
      case 'prepare':
        return this.#activation?.prepareMove();
      case 'check':
        return this.#activation?.check();
      case 'forget':
        return this.#persistence.snapshots.hasFailed && !this.#isLeaving ? void this.#storeAgain() : this.#forget();
    }
  }

  /** Cancels the timer, which would keep the actor in memory, and with it a node that has closed. */
  #forget(): void {
    this.#alarm.cancel();
    this.#options.forget();
  }

  /**
   * Retries the last snapshot of an actor that has ended. A message or link that comes meanwhile starts it from the
   * snapshot in memory.
   */
  async #storeAgain(): Promise<void> {
    this.#isStoring = true;
    await this.#persistence.snapshots.retry(snapshotRetryMs);
    this.#isStoring = false;
    this.#tellEnd('none');
    this.#notifyExit();
    this.#perform(this.#core.over(undefined, this.#now));
  }

  #start(): void {
    const { clock, evictor, kind } = this.#options;
    const { processStarts } = evictor;
    const supervisor = new Supervisor(
      new Supervision({
        id: this.name,
        kind,
        clock,
        evictor,
        start: (signal) => Activation.start(this.#instanceOptions(), signal),
        waitedUntil: () => this.#persistence.waitedUntil,
        rules: () => this.#rules,
        nextRules: () => this.#nextRules,
      }),
    );
    this.#supervisor = supervisor;
    this.#isLeaving = false;
    // The next activation may start at another node, so the last snapshot must be stored first.
    void supervisor.ended.then(async (end) => {
      await this.#persistence.close();
      this.#ended(end, evictor.processStarts > processStarts);
    });
  }

  /** The rules for an activation that starts now. */
  get #nextRules(): ActorRules {
    return this.#options.newRules() ?? this.#rules;
  }

  #instanceOptions(): ActivationOptions {
    const { kind, executors, evictor, nextTask, clock, note } = this.#options;
    const rules = (this.#rules = this.#nextRules);
    this.#core.useRules(rules);
    const task = nextTask();
    return {
      executors,
      rules,
      evictor,
      kind,
      task,
      clock,
      name: this.name,
      yields: () => this.#yields(),
      args: (signal) => this.#persistence.open(rules, signal),
      up: (activation) => this.#up(activation),
      down: (cause) => this.#down(task, cause),
      hung: (activation, cause) => this.#crash(activation, cause),
      movable: (activation) => this.#move(activation),
      prepared: (activation, isSafe) => this.#prepared(activation, isSafe),
      checked: (activation, cause) => this.#checked(activation, cause),
      storeSnapshot: (snapshot) => (this.#core.saved(), this.#persistence.snapshots.store(snapshot)),
      operate: (operation, payload) => {
        if (operation === 'replay' && rules.claimMs !== undefined) this.#reading ??= this.#reportReading();
        return this.#persistence.operate(operation, payload);
      },
      said: (event, facts) => note(event, { actor: this.name, ...facts }),
    };
  }

  /** The callers of a queue repeat a refused message until their time is over, and then know why it got no answer. */
  #reportReading(): Timer {
    return this.#options.clock.after(readingMs, () => {
      this.#reading = this.#reportReading();
      const megabytes = Math.round(this.#persistence.replayedBytes / 1e6);
      const text = `The queue "${this.#options.kind}" is reading its log (${megabytes} MB so far).`;
      for (const { job, hasStarted, refuse } of [...this.#messages.values()]) {
        if (hasStarted === true || job.entry.actor?.order !== undefined) continue;
        this.#dismiss(job);
        this.#messages.delete(job);
        refuse(new ClusterError('unavailable', text));
      }
    });
  }

  #endReading(): void {
    this.#reading?.cancel();
    this.#reading = undefined;
  }

  #up(activation: Activation): void {
    this.#endReading();
    this.#activation = activation;
    if (activation.isAlone) this.#options.evictor.processStarts += 1;
    this.#watchers.begin();
    this.#persistence.up();
    this.#options.note('actor-up', { actor: this.name, pid: activation.executor.pid });
    for (const ended of this.#pendingExits.splice(0)) this.#exit(ended);
    this.#hold();
    this.#perform(this.#core.up(this.#now, activation.checks));
  }

  /** Restarts the actor in another process, from its snapshot or its log, if the node has capacity for one. */
  #move(activation: Activation): void {
    if (!this.keeps) return;
    const withdraw = this.#options.executors.whenReplaced?.(activation.executor, () => {
      if (activation === this.#activation) this.#perform(this.#core.move(this.#now));
    });
    void activation.ended.then(withdraw, withdraw);
  }

  #prepared(activation: Activation, isSafe: boolean): boolean {
    if (activation !== this.#activation) return false;
    this.#perform(this.#core.prepared(isSafe, this.#now));
    return this.#core.isMoving;
  }

  #checked(activation: Activation, cause: string | undefined): void {
    if (activation !== this.#activation) return;
    if (cause !== undefined && !this.#core.isUnsaved) this.#options.note('actor-stays', { actor: this.name, cause });
    this.#perform(this.#core.checked(cause, this.#now));
    if (this.#core.phase !== 'passivating') this.#options.executors.keep?.(activation.executor);
  }

  #run(message: Message): void {
    const activation = this.#activation;
    // A message that started at the same moment may have crashed it.
    if (activation === undefined || activation.executor.ending)
      return this.#refuse(message, { code: 'executor_lost', detail: 'crashed', cause: 'its executor is ending' });
    const failed = (failure: Failure): void => this.#failed(activation, message, failure);
    const handlerEnded = (): void => this.#perform(this.#core.left(message, this.#now));
    const crash = (): void => this.#crash(activation, `"${message.job.entry.name}" went on after its caller had left`);
    const giveUp = activation.isInExtraProcess ? crash : undefined;
    const { executor, task: actor } = activation;
    const halt = activation.isShared && !message.concurrent ? () => this.#halt(activation, message) : undefined;
    const isSuspended = (): boolean => this.#options.lacksLease?.(this.#options.kind) === true;
    this.#persistence.deliver(message, { executor, actor, failed, giveUp, halt, isSuspended }, handlerEnded);
  }

  #halt(activation: Activation, { job }: Message): void {
    const cause = `"${job.entry.name}" ran out of time after its caller had left`;
    activation.halt(this.#options.nextTask(), cause);
    this.#crash(activation, cause);
  }

  /** A handler has thrown. Depending on the kind's rules, that crashes the actor. */
  #failed(activation: Activation, failed: Message, { code, message }: Failure): void {
    if (this.#rules.throws === 'crash' && code === 'job_failed') this.#crash(activation, message);
    else if (code !== 'executor_lost') this.#noteReminder(failed, message);
  }

  /** No caller gets the error of a reminder. A crash has its own line in the log. */
  #noteReminder({ job }: Message, cause: string): void {
    const { kind, note } = this.#options;
    if (job.entry.name === remindOf(kind)) note('reminder-failed', { actor: this.name, cause });
  }

  /** Crashes the activation, because its state may be damaged. */
  #crash(activation: Activation, cause: string): void {
    if (activation !== this.#activation) return;
    this.#crashed(cause);
    activation.crash(cause);
  }

  #down(task: number, cause: string | undefined): void {
    if (this.#activation?.task !== task) return;
    if (cause !== undefined) this.#crashed(cause);
    this.#activation = undefined;
  }

  #crashed(cause: string): void {
    const isNew = this.#core.phase !== 'restarting';
    const hasCaller = this.#running().some(({ entry }) => entry.name !== remindOf(this.#options.kind));
    if (isNew) this.#isUnheard = !hasCaller && this.#watchers.isEmpty && !cause.startsWith(ofLink);
    this.#perform(this.#core.crashed(cause));
    if (!isNew) return;
    this.#lastCrash = cause;
    // Its next activation may belong in another copy of the service.
    if (this.#options.lacksLease?.(this.#options.kind) === true) this.#options.clock.soon(() => void this.end('moved'));
    this.#options.note('actor-crashed', { actor: this.name, cause, ...(this.#isUnheard && { unheard: true }) });
    // A linked actor acts on this, so it waits for the log like any other output.
    const tell = this.#watchers.take(true);
    this.#persistence.whenSaved(() => tell({ reason: 'crashed', cause }));
  }

  /** `othersHaveStarted`: executors have gone to other actors since it asked for one. */
  #ended(end: SupervisorEnd, othersHaveStarted: boolean): void {
    this.#supervisor = undefined;
    this.#activation = undefined;
    this.#endReading();
    this.#lazyStopDeadline?.over();
    const error = end.why === 'gave-up' || end.why === 'start-failed' ? errorOf(end) : undefined;
    this.#fatal = error && crashBehind(error, end.why === 'start-failed');
    const shortage =
      error?.cause instanceof ClusterError && error.cause.code === 'overloaded' ? error.cause : undefined;
    if (shortage !== undefined && othersHaveStarted && this.#core.isWanted) return this.#start();
    const cause = (shortage ?? error)?.text;
    if (cause !== undefined) this.#watchers.tell({ reason: 'crashed', cause });
    else this.#tellEnd(this.#why);
    if (end.why === 'gave-up' && this.#isUnheard) this.#options.note('actor-gave-up', { actor: this.name, cause });
    this.#options.note('actor-over', { actor: this.name, ...(cause !== undefined && { cause }) });
    this.#notifyExit();
    this.#perform(this.#core.over(cause, this.#now, shortage !== undefined));
  }

  /** Tells the watchers that the activation has ended. Links that remain start the actor again. */
  #tellEnd(reason: ActorDown['reason']): void {
    const stays = !this.#isLeaving && this.#why !== 'moved';
    if (!stays) this.#pendingExits.length = 0;
    this.#watchers.tell({ reason }, stays);
    this.#hold();
  }

  #notifyExit(): void {
    for (const listener of this.#exitListeners.splice(0)) listener();
  }

  #refuse(message: Message, refusal: Refusal): void {
    if (refusal.detail === 'gave up' && !this.#isUnheard)
      this.#noteReminder(message, `It cannot run: ${refusal.cause}`);
    const moved = refusal.detail === 'moved' ? this.#persistence.redirection() : undefined;
    message.refuse(moved ?? errorFor(this.name, this.#rules, refusal, this.#fatal));
  }
}

/** The pause between attempts to store the last snapshot of an actor that has ended, in ms. */
const snapshotRetryMs = 2_000;
