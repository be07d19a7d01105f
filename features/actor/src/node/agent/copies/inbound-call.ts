// Runs an actor call that came from another copy of the service, and relays its executor's events back to the caller.

import type { Clock, ClusterError, Timer } from '@muster/rexi';
import type { Executor, ExecutorEvents, JobEntry, JobView, SessionView, Task, Totals } from '@muster/worker/extension';
import { jobOver } from '@muster/worker/extension';
import { requestsMs } from '../../define/actor-rules.ts';
import type { MessageListener, Turn } from '../life/message.ts';

/**
 * An event for the caller's node: one of the executor without its task number, the `done` of a command, or `refused`.
 */
export type CallEvent = keyof ExecutorEvents | 'done' | 'refused';

export type Refused = Pick<ClusterError, 'code' | 'text' | 'detail'>;

interface InboundCallOptions extends Pick<JobView, 'session' | 'entry' | 'task'> {
  readonly clock: Clock;
  /** Bytes must be copied at once. */
  readonly tell: (event: CallEvent, ...args: unknown[]) => void;
  /** Called once, when the call has completely ended. */
  readonly over: () => void;
}

/** How long a handler may ignore that it was aborted, in ms, unless its kind allows more. */
const abortGraceMs = 5_000;
/**
 * The caller's node fails the requests of a handler that is out of time. Those failures get this many ms to arrive
 * here.
 */
const lastAnswersMs = 1_000;
/** The abort reasons after which a handler gets its `finishMs`. */
const callerReasons: ReadonlySet<string> = new Set(['cancelled', 'deadline', 'timeout']);
const empty = new Uint8Array(0);

/**
 * An actor call from another copy of the service, at the actor's node. Like a local message, it passes through the
 * mailbox, and its answer waits for the log.
 */
export class InboundCall implements JobView, MessageListener {
  readonly session: SessionView;
  readonly entry: JobEntry;
  readonly task: Task;
  lost: string | undefined;
  hasReturned = false;
  readonly #options: InboundCallOptions;
  /** Requests of the handler that the caller's node has not answered. */
  readonly #openRequests: Map<number, string> = new Map();
  #executor: Executor | undefined;
  #callerListens = true;
  #isOver = false;
  /** Its executor has confirmed the abort, so its event loop runs. */
  #isAborting = false;
  #killTimer: Timer | undefined;
  #killAt = Infinity;
  #turn: Turn | undefined;

  constructor(options: InboundCallOptions) {
    this.#options = options;
    this.session = options.session;
    this.entry = options.entry;
    this.task = options.task;
  }

  readonly turn = (turn: Turn): void => {
    if (this.#isOver) return;
    const { executor, actor, address = empty, args = this.task.args, hold, failed } = turn;
    this.#turn = turn;
    const events = this.#eventsOf((this.#executor = executor), hold ? undefined : failed);
    executor.run({ ...this.task, actor, args, shard: address }, hold?.(events) ?? events);
  };

  readonly refuse = ({ code, text, detail }: Refused): void => {
    this.#tell('refused', { code, text, detail });
    this.#stopListening();
    this.#abort('cancelled', false);
  };

  /** Sends the answer to a command. */
  done(answer: Uint8Array): void {
    this.#end('done', answer);
  }

  /** Stops sending to the caller. `lost`: the reason, unless the caller has cancelled. */
  cancel(lost?: string): void {
    this.lost ??= lost;
    this.#stopListening();
    // The owner of a workflow must know that the jobs of such a caller may go on.
    this.#abort(
      lost !== undefined && this.entry.actor?.rules.isOwn === true ? 'down' : 'cancelled',
      lost === undefined,
    );
  }

  abort(reason: string): void {
    this.#abort(reason, callerReasons.has(reason));
  }

  #stopListening(): void {
    this.#callerListens = false;
    this.#dropRequests();
  }

  /**
   * Aborts the handler, and sets a time limit for it to end. It occupies the actor until then, so that the next handler
   * does not run beside it. `hasLeft`: the only reason is that its caller has left.
   */
  #abort(reason: string, hasLeft: boolean): void {
    const { clock } = this.#options;
    const executor = this.#executor;
    const rules = this.entry.actor?.rules;
    if (this.#isOver) return;
    if (this.#killTimer === undefined && !this.hasReturned) executor?.abort(this.task.id, reason);
    if (executor === undefined || this.hasReturned || rules?.claimMs !== undefined) return this.#end('stopped');
    const finishMs = hasLeft ? requestsMs(this.entry) : undefined;
    const ms = finishMs === undefined ? Math.max(abortGraceMs, rules?.finishMs ?? 0) : finishMs + lastAnswersMs;
    if (clock.now() + ms >= this.#killAt) return;
    this.#killAt = clock.now() + ms;
    this.#killTimer?.cancel();
    this.#killTimer = clock.after(ms, () => this.#giveUp(executor, finishMs !== undefined));
  }

  #giveUp(executor: Executor, mayHalt: boolean): void {
    const stopActor = (mayHalt ? this.#turn?.halt : undefined) ?? this.#turn?.giveUp;
    if (this.entry.actor?.concurrent === true && this.#isAborting) this.#end('stopped');
    else if (stopActor !== undefined && this.#isAborting) stopActor();
    else void executor.kill(`patience of ${this.task.ref}`, this.task.id);
  }

  start(window: Totals): void {
    this.#executor?.start(this.task.id, window);
  }

  credit(acked: Totals): void {
    this.#executor?.credit(this.task.id, acked);
  }

  noted(isTaken: boolean): void {
    this.#executor?.noted(this.task.id, isTaken);
  }

  answer(request: number, ok: boolean, payload: Uint8Array): void {
    // With a budget, the executor would make keys of its own node for objects that go to the caller's.
    if (ok && this.#openRequests.get(request) === 'put') payload.fill(0, 0, 6);
    if (this.#openRequests.delete(request)) this.#executor?.answer(request, ok, payload);
  }

  #tell(event: CallEvent, ...args: unknown[]): void {
    if (this.#callerListens) this.#options.tell(event, ...args);
  }

  #end(event: CallEvent, ...args: unknown[]): void {
    if (this.#isOver) return;
    this.#tell(event, ...args);
    [this.#isOver, this.#callerListens] = [true, false];
    this.#killTimer?.cancel();
    this.#dropRequests();
    this.#options.over();
  }

  #dropRequests(): void {
    for (const request of this.#openRequests.keys()) this.answer(request, false, jobOver);
  }

  #eventsOf(executor: Executor, failed: Turn['failed'] | undefined): ExecutorEvents {
    const { stream, limits, actor } = this.entry;
    // For queues, the relay carries only the end of a message.
    const isFollowed = actor?.rules.claimMs === undefined;
    return {
      // Other calls cost one relay message each way, since the caller's node has no time limit to enforce for them.
      taken: () => void ((stream || (limits?.wall ?? actor?.rules.finishMs) !== undefined) && this.#tell('taken')),
      rows: (_task, count, batch) => this.#tell('rows', count, batch),
      parked: (_task, seen) => this.#tell('parked', seen),
      rowKeys: (_task, keys) => this.#tell('rowKeys', keys),
      printed: (_task, lines) => this.#tell('printed', lines),
      report: (_task, report) => this.#tell('report', report),
      reply: (_task, value, keys) => this.#end('reply', value, keys),
      last: (_task, value, keys) => this.#end('last', value, keys),
      failed: (_task, failure) => (failed?.(failure), this.#end('failed', failure)),
      stopped: () => this.#end('stopped'),
      exited: (cause, fault) => this.#end('exited', cause, fault),
      aborting: () => void (this.#isAborting = true),
      returned: () => {
        this.hasReturned = true;
        if (this.#killTimer !== undefined) this.#end('stopped');
      },
      notice: (task, notice) =>
        this.#callerListens && isFollowed ? this.#tell('notice', notice) : executor.noted(task, true),
      request: (_task, request, operation, payload) => {
        if (!this.#callerListens || !isFollowed) return executor.answer(request, false, jobOver);
        this.#openRequests.set(request, operation);
        this.#tell('request', request, operation, payload);
      },
    };
  }
}
