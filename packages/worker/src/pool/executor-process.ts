import type { Socket } from 'node:net';
import { orUndefined, SerialMap } from '@muster/base';
import type { Clock, Reader } from '@muster/rexi';
import { largeMemory, writeAtOnce } from '@muster/rexi';
import { isKillStaged } from '../contract/chaos.ts';
import type { Breach } from '../contract/limits.ts';
import { describeBreach } from '../contract/limits.ts';
import { outOfMemory } from '../contract/out-of-memory.ts';
import type { ExecutorGroups } from '../reaper/groups.ts';
import type { ProcessorTimes, ProcessTree, TreeKiller, UsageMeter } from '../reaper/processes.ts';
import { processes } from '../reaper/processes.ts';
import { MemoryGroup } from '../reaper/memory-group.ts';
import type { ExecutorEvents, Fault, Isolation, SpawnLimits, Task, Totals, Usage } from '../contract/executor.ts';
import { Inbox, InvalidMessage, maxFrameBytes } from '../wire/inbox.ts';
import type { Sink } from '../wire/outbox.ts';
import { Outbox } from '../wire/outbox.ts';
import { heapBreach } from '../contract/heap-report.ts';
import type { ExecutorListener, PooledExecutor } from './pool-entry.ts';
import { NoticeRelay } from './notice-relay.ts';
import { PrefetchedTasks } from './prefetched-tasks.ts';
import type { Waiter } from './waiters.ts';
import type { Spawned } from './spawn.ts';
import type { TaskMessage } from '../contract/dispatch.ts';
import { isEnd, runOf, dispatch } from '../contract/dispatch.ts';
import { afterNotices } from '../wire/report.ts';
import { isTooOld, announced, firstAside } from '../wire/messages.ts';
import { jobOver } from '../wire/refusal.ts';
import { readEntries } from '../job/job-entries.ts';
import type {
  Broken,
  ReuseReport,
  FromExecutor,
  Init,
  Loaded,
  RunMessage,
  ToExecutor,
  Warning,
} from '../wire/messages.ts';
import type { MessageCodecs } from '../wire/message-codec.ts';
import { codecsFor, rowsType, valueTypes } from '../wire/message-codec.ts';
import { releasePattern } from '../imprint/imprint.ts';
import { ExclusiveRefs } from '../contract/exclusive-refs.ts';

export interface ExecutorProcessOptions {
  readonly id: number;
  readonly spawnLimits: SpawnLimits;
  readonly spawned: Spawned;
  readonly clock: Clock;
  readonly treeKiller: TreeKiller;
  readonly listener: ExecutorListener;
  readonly warn?: (warning: Warning) => void;
  /** Called before a task is sent. */
  readonly sending?: ((message: RunMessage) => void) | undefined;
  /** Lowers its priority. */
  readonly lower?: (() => void) | undefined;
}

/** After its exit, the rest of an executor's output is read for at most this time in ms, because others may hold the socket. */
const maxOutputMs = 200;

/**
 * If an executor closes its watchdog's pipe and still runs after this time in ms, its code has closed the pipe. A normal exit
 * also closes it, and may take seconds on a busy machine.
 */
const maxExitMs = 3_000;

/**
 * An executor is killed if `count` checks, `ms` apart, find it in the same timer of an ended job. One check may be
 * early, if the agent stalls.
 */
const strayChecks = { count: 3, ms: 1_000 };

/** The exit code of a Node that aborts on Windows, which has no signal for that. */
const aborted = 134;

/**
 * The agent's handle on one executor process. It sends tasks over the socket, dispatches their events, and kills the
 * process.
 *
 * `#watch` follows the process until nothing of it is left, and then reports its tasks as lost. `#handle` passes
 * messages about a task to that task's `ExecutorEvents`, and those about the process to the pool's `ExecutorListener`.
 * `retire` asks the process to exit; `kill` ends its whole process tree.
 */
export class ExecutorProcess implements PooledExecutor {
  readonly id: number;
  readonly exclusiveRefs: ExclusiveRefs = new ExclusiveRefs();
  isolation: Isolation = 'shared';
  used = false;
  steps = 0;
  progress = 0;
  lastRef = '';
  jobsRelease: string | undefined;
  hasUnfinished = false;
  awaitsExit = false;
  warmMs = 0;
  took: number | undefined;
  prefetched: PrefetchedTasks<Waiter> | undefined;
  readonly lower: (() => void) | undefined;
  #tree: ProcessTree;
  /** Undefined: only regular checks enforce its memory limit. */
  #memory: MemoryGroup | undefined;
  /** The current or last task whose memory limit the kernel enforces. */
  #limited: number | undefined;
  readonly #spawnLimits: SpawnLimits;
  readonly #meter: UsageMeter;
  readonly #spawned: Spawned;
  readonly #clock: Clock;
  readonly #treeKiller: TreeKiller;
  readonly #listener: ExecutorListener;
  readonly #warn: ExecutorProcessOptions['warn'];
  readonly #sending: ExecutorProcessOptions['sending'];
  readonly #outbox: Outbox;
  readonly #requestOutbox: Outbox;
  /** Before the executor has sent its capabilities, only messages that need none are used. */
  #codecs: MessageCodecs = codecsFor();
  readonly #events: SerialMap<ExecutorEvents> = new SerialMap();
  readonly #notices: NoticeRelay = new NoticeRelay({
    send: (task, notice) => this.#events.get(task)?.notice(task, notice),
    noted: (task, taken) => this.#send({ type: 'noted', task, taken }),
  });
  /** The reasons of aborted tasks. */
  readonly #aborted: Map<number, string> = new Map();
  readonly #gone: Promise<void>;
  #killing: Promise<void> | undefined;
  /** The time of its exit hooks, if they were to run beside its latest task. */
  #hooksMs = Infinity;
  /** It was told to exit. */
  #isExiting = false;
  #why = '';
  /** The cause of its end. Until the agent kills it, that is the executor itself. */
  #fault: Fault = 'died';
  /** Whether it has reported the result of loading the jobs. */
  #hasReported = false;
  #isUnusable = false;
  #hasHadActors = false;
  /** How many checks have found it in a timer of an ended job. Undefined: it is in none. */
  #strayFor: number | undefined;
  #checksStray = false;
  /** It has sent an invalid message, so the rest is ignored. */
  #isIgnored = false;
  #lastTask: number | undefined;
  #inbox: Inbox | undefined;

  constructor({ id, spawnLimits, spawned, clock, treeKiller, listener, warn, sending, lower }: ExecutorProcessOptions) {
    this.id = id;
    this.#tree = spawned.tree;
    this.#spawnLimits = spawnLimits;
    this.#meter = processes.meter(spawned.tree);
    this.#spawned = spawned;
    this.#clock = clock;
    this.#treeKiller = treeKiller;
    this.#listener = listener;
    this.#warn = warn;
    this.#sending = sending;
    this.lower = lower;
    const next = (flush: () => void): void => (clock.next === undefined ? clock.soon(flush) : clock.next(flush));
    // An exclusive executor only waits for this message, so it is sent before the end of the tick.
    this.#outbox = new Outbox(sinkOf(spawned.socket), (flush) =>
      this.isolation === 'exclusive' || this.#outbox.isCalm ? next(flush) : clock.soon(flush),
    );
    this.#requestOutbox = new Outbox(spawned.requestSocket, next);
    this.#gone = this.#watch();
  }

  get scratch(): string {
    return this.#spawned.cwd;
  }

  get pid(): number {
    return this.#tree.pid;
  }

  /** Identifies the process and its descendants. */
  get tree(): ProcessTree {
    return this.#tree;
  }

  /** The executor has its own cgroups from now on. */
  enclosed(enclosure: ExecutorGroups): void {
    this.#tree = { ...this.#tree, ...enclosure, group: enclosure.group ?? this.#tree.group };
    this.#memory = MemoryGroup.of(enclosure.memory);
  }

  get ending(): boolean {
    return this.#killing !== undefined || this.#isExiting;
  }

  lend(isolation: Isolation): void {
    this.isolation = isolation;
    this.used = false;
  }

  init(message: Omit<Init, 'type' | 'understands'>): void {
    this.#send({ type: 'init', ...message, understands: announced });
  }

  run(task: Task, events: ExecutorEvents): void {
    this.used = true;
    this.lastRef = task.ref;
    this.took = undefined;
    this.#lastTask = task.id;
    this.#hooksMs = Infinity;
    this.#events.set(task.id, events);
    if (this.prefetched?.runs(task) === true) return;
    this.#limitMemory(task);
    if (task.actor !== undefined && !this.#hasHadActors) {
      this.#hasHadActors = true;
      processes.spare?.(this.#tree); // Its end would lose their state, and not only a call.
    }
    const alone = this.isolation === 'exclusive';
    this.#send(runOf(task, alone));
    // The job starts while the agent is still busy in this tick, unless others will probably share the write.
    if (alone || (this.#events.size === 1 && this.#outbox.isCalm)) this.#outbox.flush();
  }

  start(task: number, { rows, bytes }: Totals): void {
    this.#send({ type: 'start', task, rows, bytes });
  }

  credit(task: number, { rows, bytes }: Totals): void {
    this.#send({ type: 'credit', task, rows, bytes });
  }

  abort(task: number, reason: string): void {
    this.#aborted.set(task, reason);
    this.#listener.delayed('interrupted');
    this.#send({ type: 'abort', task, reason });
  }

  flush(hooksMs?: number): void {
    if (this.ending) return;
    // One of the tasks that were prefetched may be running by now.
    const ms = (this.prefetched?.size ?? 0) === 0 ? hooksMs : undefined;
    this.#hooksMs = ms ?? Infinity;
    this.#send({ type: 'flush', hooksMs: ms });
  }

  drained(task: number): void {
    this.#send({ type: 'drained', task });
  }

  /**
   * Number of aborted tasks. Evicted idle actors do not count while other tasks run: during evictions some actors are
   * always ending, and new ones would start ever more processes.
   */
  get aborted(): number {
    if (this.#aborted.size === 0 || this.leaving) return this.#aborted.size;
    return [...this.#aborted.values()].filter((reason) => reason !== 'idle').length;
  }

  get leaving(): boolean {
    if (this.#aborted.size === 0) return false;
    for (const task of this.#aborted.keys()) if (!this.#events.has(task)) this.#aborted.delete(task);
    return this.#aborted.size > 0 && this.#aborted.size >= this.#events.size;
  }

  answer(request: number, ok: boolean, payload: Uint8Array): void {
    const message = { type: 'answer', request, ok, payload } as const;
    this.#codecs.toExecutor.write(request < firstAside ? this.#outbox : this.#requestOutbox, message);
  }

  noted(task: number, taken: boolean): void {
    this.#notices.confirm(task, taken);
  }

  count(): void {
    this.#send({ type: 'count' });
  }

  pause(): void {
    this.#spawned.socket.pause();
    this.#listener.delayed('interrupted');
  }

  resume(): void {
    this.#spawned.socket.resume();
  }

  kill(why: string, task?: number): Promise<void> {
    if (task !== undefined && this.prefetched !== undefined && this.prefetched.size > 0) {
      // The task may have ended long ago, and one of those behind it may be running.
      this.#listener.delayed('interrupted');
      this.prefetched.recall(() => void (this.#lastTask === task && this.kill(why)));
    } else if (this.#killing === undefined) {
      this.#fault = 'killed';
      this.#why = why;
      // The remaining output is read, so that a job that has ended is not reported as lost.
      this.resume();
      this.#killing = this.#treeKiller.kill(this.#tree);
      if (!this.#isExiting) this.#listener.ending(why, true);
    }
    return this.#gone;
  }

  killFor(breach: Breach): Promise<void> {
    if (this.ending) return this.kill(this.#why);
    void this.kill(describeBreach(breach));
    this.#fault = breach;
    return this.#gone;
  }

  retire(why: string, exitMs: number): Promise<void> {
    if (this.ending) return this.#gone;
    const needsExit = this.awaitsExit || this.hasUnfinished;
    if (!needsExit || this.#events.size + (this.prefetched?.size ?? 0) > 0) return this.kill(why);
    this.#isExiting = true;
    // The leftovers of its aborted job were not checked.
    const ms = this.#isUnusable ? Math.min(exitMs, this.#hooksMs) : exitMs;
    this.#send({ type: 'exit', ms });
    this.resume();
    this.#clock.after(ms, () => void this.kill(why));
    this.#listener.ending(why, true);
    return this.#gone;
  }

  get isTransferring(): boolean {
    const { socket } = this.#spawned;
    return socket.writableLength > 0 || this.#inbox?.isInFrame === true;
  }

  times(): ProcessorTimes | undefined {
    return this.#meter.times?.();
  }

  usage(): Usage | undefined {
    const usage = this.#meter.read();
    return usage !== undefined && this.#memory?.starved === true ? { ...usage, starved: true } : usage;
  }

  /** An exclusive job may allocate faster than regular checks notice, so the kernel also enforces its limit. */
  #limitMemory({ id, memory, actor }: Task): void {
    if (memory === undefined || actor !== undefined || this.isolation !== 'exclusive') return;
    // Garbage of earlier jobs may exceed the limit, and must not end this job at once.
    if (this.#memory === undefined || (this.#meter.read()?.memory ?? Infinity) >= memory) return;
    this.#memory.limit(memory);
    this.#limited = id;
  }

  /** The exceeded limit. Undefined: it did not die because of one. */
  #breach(code: number | null, signal: NodeJS.Signals | null): Breach | undefined {
    if (signal === 'SIGABRT' || code === aborted) return heapBreach(this.#spawned.cwd, this.#spawnLimits);
    const most = signal === 'SIGKILL' && this.#memory?.starved === true ? this.#memory.maxBytes : undefined;
    return most === undefined ? undefined : { limit: 'memory', used: most, most };
  }

  #send(message: ToExecutor): void {
    if (message.type === 'run') this.#sending?.(message);
    this.#codecs.toExecutor.write(this.#outbox, message);
  }

  /** Reads the executor's messages. Resolves when nothing of it is left. */
  async #watch(): Promise<void> {
    const { child, socket, watchdogPipe } = this.#spawned;
    watchdogPipe.once('close', () => this.#watchdogClosed());
    const handle = (type: number, fields: Reader): void => this.#handle(this.#codecs.fromExecutor.read(type, fields));
    const inbox = (this.#inbox = new Inbox(maxFrameBytes, handle, { type: rowsType, owned: valueTypes.fromExecutor }));
    this.#spawned.receive((bytes) => this.#read(inbox, bytes));
    // A broken socket means that the executor is ending, which `exit` reports.
    socket.on('error', () => undefined);
    this.#readRequests();
    const closed = new Promise<void>((resolve) => void socket.once('end', resolve).once('close', resolve));
    const hasRunOutOfMemory = processes.watchMemory?.();
    const cause = await new Promise<string>((resolve) => {
      child.once('exit', (code, signal) => {
        if (this.#fault === 'died') this.#fault = this.#breach(code, signal) ?? 'died';
        const isUnexplained = signal === 'SIGKILL' && this.#fault === 'died' && !this.ending;
        if (isUnexplained && isKillStaged()) this.#fault = 'killed';
        resolve(causeOf(code, signal) + (isUnexplained && hasRunOutOfMemory?.() === true ? `: ${outOfMemory}` : ''));
      });
    });
    this.resume();
    if (this.#killing === undefined) {
      this.#killing = this.#treeKiller.kill(this.#tree);
      if (!this.#isExiting) this.#listener.ending(cause, false);
    } else this.#treeKiller.died();
    const timeout = this.#clock.after(maxOutputMs, () => socket.destroy());
    await Promise.all([this.#killing, closed]);
    timeout.cancel();
    this.#clock.soon(() => socket.destroy()); // Unwritten bytes would keep it open.
    const why = typeof this.#fault === 'object' ? describeBreach(this.#fault) : this.#why;
    this.#end(why === '' ? cause : `${cause}: ${why}`);
  }

  /** The pipe of its watchdog was closed: the executor ends, or user code did it, and the watchdog would miss the agent's end. */
  #watchdogClosed(): void {
    this.#clock.after(maxExitMs, () => {
      const lives = this.#killing === undefined && this.#meter.read() !== undefined;
      if (lives) this.#killForFault('it has closed the pipe of its watchdog');
    });
  }

  /** Kills the executor because of its own fault. */
  #killForFault(why: string): void {
    void this.kill(why);
    this.#fault = 'died';
  }

  /** The second socket is only for blocking requests, which have their own numbers, and their answers. */
  #readRequests(): void {
    const { requestSocket } = this.#spawned;
    const inbox = new Inbox(maxFrameBytes, (type, fields) => {
      const message = this.#codecs.fromExecutor.read(type, fields);
      if (message.type !== 'request' || message.request < firstAside)
        throw new InvalidMessage(`"${message.type}" on the socket for requests`);
      // The report that starts this prefetched task may still wait in the other socket.
      if (!this.#events.has(message.task) && (this.prefetched?.size ?? 0) > 0) this.#drain();
      this.#handle(message);
    });
    requestSocket.on('error', () => undefined).on('data', (chunk: Buffer) => this.#read(inbox, chunk));
  }

  #end(cause: string): void {
    if (this.prefetched !== undefined && this.prefetched.size > 0) {
      if (this.#drain()) this.#listener.returned(this.prefetched.clear());
      else this.#listener.lost(this.prefetched.clear(), cause);
    }
    // An executor that has broken the rules for notices is gone already.
    for (const task of this.#events.keys()) orUndefined(() => this.#notices.close(task));
    const listeners = [...this.#events.values()];
    this.#events.clear();
    // With several jobs, the one that has exceeded the limit is unknown.
    const fault = listeners.length > 1 && typeof this.#fault === 'object' ? 'died' : this.#fault;
    for (const events of listeners) events.exited(cause, fault);
    this.exclusiveRefs.dropAll();
    this.#listener.gone(cause);
  }

  #drain(): boolean {
    return this.#spawned.drain?.() === true && !this.#isIgnored;
  }

  /** User code can write to the socket too. An invalid message ends the executor, but does not affect others. */
  #read(inbox: Inbox, chunk: Buffer): void {
    if (this.#isIgnored) return;
    try {
      inbox.push(chunk);
    } catch (error) {
      // Whatever has failed while the message was handled, the executor is to blame, not the agent.
      this.#isIgnored = true;
      this.#killForFault(`it wrote to its agent's socket: ${String(error).slice(0, 256)}`);
    }
  }

  #handle(message: FromExecutor): void {
    if (message.type === 'loaded' || message.type === 'broken') return this.#handleLoaded(message);
    if (message.type === 'fit') return this.#handleFit(message);
    if (message.type === 'counted') return this.#listener.counted?.(message.growth);
    if (message.type === 'busy') return this.#handleBusy(message.progress);
    if (message.type === 'stray') return this.#handleStray(message.runs);
    if (message.type === 'warning') return this.#warn?.(message);
    if (message.type === 'awaits-exit') {
      this.awaitsExit = true;
      return;
    }
    if (message.type === 'unfinished') {
      this.hasUnfinished = message.exists;
      return;
    }
    if (message.type === 'warm') {
      this.warmMs = message.ms;
      return;
    }
    if (message.type === 'answered') this.#listener.delayed('asks');
    if (message.type === 'request' && this.exclusiveRefs.handle(message))
      return this.answer(message.request, true, Buffer.of());
    // Its answer may fill the socket, so a recall must come first.
    if (message.type === 'request') this.#listener.delayed('asks');
    const events = this.#events.get(message.task);
    if (events !== undefined) return this.#dispatch(events, message);
    // Code that a job has left behind may still send requests for it.
    if (message.type === 'request') return this.answer(message.request, false, jobOver);
    throw new InvalidMessage(`"${message.type}" of an unknown job`);
  }

  #handleLoaded(message: Loaded | Broken): void {
    if (this.#hasReported) throw new InvalidMessage(`"${message.type}" for the second time`);
    this.#hasReported = true;
    if (message.type === 'broken') return this.#listener.broken(message.message, message.stack);
    if (isTooOld(message.understands))
      return this.#listener.broken(
        'The installed Muster is older than 0.6, so it cannot run jobs for this node. Install the version of the node, or restart the node.',
        '',
      );
    this.#codecs = codecsFor(message.understands);
    if (this.#spawned.drain !== undefined) this.prefetched = this.#newPrefetched();
    if (releasePattern.test(message.release ?? '')) this.jobsRelease = message.release;
    this.#listener.loaded(readEntries(message.jobs), message.unkept.slice(0, 256));
  }

  #newPrefetched(): PrefetchedTasks<Waiter> {
    const { socket } = this.#spawned;
    return new PrefetchedTasks({
      clock: this.#clock,
      send: (message) => this.#send(message),
      flush: () => (this.#outbox.flush(), socket.writable && socket.writableLength === 0),
      drain: () => this.#drain(),
      returned: (waiters) => this.#listener.returned(waiters),
    });
  }

  #handleBusy(progress: boolean): void {
    this.steps += 1;
    if (progress) this.progress += 1;
  }

  #handleStray(runs: boolean): void {
    this.#strayFor = runs ? 0 : undefined;
    if (runs && !this.#checksStray) this.#checkStrayLater();
  }

  #checkStrayLater(): void {
    this.#checksStray = true;
    this.#clock.after(strayChecks.ms, () => {
      this.#checksStray = false;
      if (this.#strayFor === undefined || this.ending) return;
      // The end of the timer may wait in a paused socket.
      this.#strayFor = this.#spawned.socket.isPaused() ? 0 : this.#strayFor + 1;
      if (this.#strayFor < strayChecks.count) return this.#checkStrayLater();
      const why = 'a timer of an ended job blocks its event loop';
      this.#handleFit({ type: 'fit', verdict: 'spoiled', why });
      void this.kill(why);
    });
  }

  #handleFit(fit: ReuseReport): void {
    const { verdict, why } = fit;
    if (this.#isUnusable || this.#isExiting) return;
    if (verdict !== 'spoiled' && this.#events.size > 0 && (this.prefetched?.size ?? 0) > 0)
      throw new InvalidMessage('a verdict on a job that has not ended');
    this.#isUnusable = verdict === 'spoiled';
    const short = why.slice(0, 512);
    // The text after the colon may be about another job, and the other jobs get this reason too.
    if (this.#isUnusable) this.#why ||= short.slice(0, 256).split(':', 1).join();
    this.took = fit.took !== undefined && fit.took >= 0 && fit.took < Infinity ? fit.took : undefined;
    this.#listener.timed(fit);
    if (verdict !== 'clean') this.#listener.delayed('interrupted');
    this.#listener.fit(verdict, short, this.prefetched?.next(verdict));
  }

  /** If the end of a job is invalid, the job is reported as lost with its executor instead. */
  #dispatch(events: ExecutorEvents, message: TaskMessage): void {
    if (message.type === 'notice' && this.#notices.add(message)) return;
    const ends = isEnd(message);
    if (ends || message.type === 'answered' || (message.type === 'report' && message.detail === afterNotices))
      this.#notices.close(message.task);
    if (ends) this.#events.delete(message.task);
    try {
      dispatch(events, message);
    } catch (error) {
      if (ends) this.#events.set(message.task, events);
      throw error;
    }
    if (message.type === 'rows') largeMemory.release(message.batch);
    // Only now, because a failed job asks whether it reached the limit. The next job here may already have its own.
    if (ends && message.task === this.#limited) this.#memory?.lift();
  }
}

function sinkOf(socket: Socket): Sink {
  return {
    cork: () => socket.cork(),
    uncork: () => socket.uncork(),
    write: (bytes, done) => writeAtOnce(socket, bytes, done),
  };
}

function causeOf(code: number | null, signal: NodeJS.Signals | null): string {
  return signal === null ? `it exited with code ${code}` : `it was ended by ${signal}`;
}
