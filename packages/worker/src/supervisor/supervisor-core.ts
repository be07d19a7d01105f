import type { Entropy } from '@muster/rexi';
import { DeadlineHeap } from './deadline-heap.ts';
import type { Child, Phase, AfterEnd } from './child.ts';
import { endOf, stopTimeoutOf, infoOf, isMoving, newChild, runOf, startDeadlineOf, startTimeoutOf } from './child.ts';
import type { SupervisorInput, SupervisorEffect } from './supervisor-input.ts';
import { Intensity, delayOf } from './intensity.ts';
import type { ChildCount, ChildInfo, Exit, SupervisorEnd, SupervisorEvent, SupervisorRules } from './spec.ts';

/**
 * Decides when children are started, stopped and killed. It is pure: it gets events and the time, and returns effects.
 * The shell (supervisor.ts) carries them out, and sends a tick at `nextAt`.
 *
 * There are no sequences that could be interrupted. Each event changes the state of children, and then one pass over
 * all of them (`#settle`) finds those that can be stopped or started now. So the order is always correct:
 *
 * - a child that must end is stopped when no later child must end;
 * - a child is started when those before it are running and none must end (one-for-one: only the first time).
 */
export class SupervisorCore {
  readonly #rules: SupervisorRules;
  readonly #entropy: Entropy;
  readonly #intensity: Intensity;
  /** In start order. */
  readonly #children: Map<string, Child> = new Map();
  readonly #runs: Map<number, Child> = new Map();
  readonly #deadlines: DeadlineHeap<Child> = new DeadlineHeap();
  /** Children of a dynamic supervisor that may need an action, because it has too many to check all of them. */
  readonly #touched: Set<Child> | undefined;
  #effects: SupervisorEffect[] = [];
  /** Number of children that are waiting, starting or stopping. */
  #moving = 0;
  #lastRun = 0;
  #restarts = 0;
  #up = false;
  #end: SupervisorEnd | undefined;
  #abortReason: string | undefined;
  #over = false;

  constructor(rules: SupervisorRules, entropy: Entropy) {
    this.#rules = rules;
    this.#entropy = entropy;
    this.#touched = this.#dynamic ? new Set() : undefined;
    this.#intensity = new Intensity(rules.intensity ?? { maxRestarts: 1, withinMs: 5_000 });
  }

  /** Starts the first children. Must be called first, once. */
  begin(now: number): readonly SupervisorEffect[] {
    for (const spec of this.#rules.children ?? []) this.#add(newChild(spec, 'boot', now));
    return this.#takeEffects(now);
  }

  handle(input: SupervisorInput, now: number): readonly SupervisorEffect[] {
    this.#handleInput(input, now);
    return this.#takeEffects(now);
  }

  /** When the next tick is due. Infinity: never. */
  get nextAt(): number {
    return this.#deadlines.first?.at ?? Infinity;
  }

  /** It is ending, or has ended. */
  get ending(): boolean {
    return this.#end !== undefined;
  }

  /** Each child is running or down, so nothing happens without an event. */
  get settled(): boolean {
    return this.#moving === 0;
  }

  child(id: string): ChildInfo | undefined {
    const child = this.#children.get(id);
    return child && infoOf(child);
  }

  /** The number of a child's current start, until that has ended completely. */
  runOf(id: string): number | undefined {
    const child = this.#children.get(id);
    return child && runOf(child);
  }

  /** In start order. */
  which(): readonly ChildInfo[] {
    return Array.from(this.#children.values(), infoOf);
  }

  count(): ChildCount {
    const all = [...this.#children.values()];
    const supervisors = all.filter(({ spec }) => spec.kind === 'supervisor').length;
    const active = all.filter(({ phase }) => phase.is === 'running').length;
    return { specs: all.length, active, supervisors, workers: all.length - supervisors, restarts: this.#restarts };
  }

  get #dynamic(): boolean {
    return this.#rules.strategy === 'dynamic';
  }

  #takeEffects(now: number): readonly SupervisorEffect[] {
    this.#settle(now);
    // Timeouts come after the event, so that a child that answered in time is not blamed for a busy process.
    for (let due = this.#deadlines.first; due !== undefined && due.at <= now; due = this.#deadlines.first) {
      this.#deadlines.delete(due.key);
      this.#expire(due.key, now);
      this.#settle(now);
    }
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #handleInput(input: SupervisorInput, now: number): void {
    switch (input.type) {
      case 'tick':
        return;
      case 'add':
        if (!this.ending) this.#add(newChild(input.spec, 'add', now));
        return;
      case 'close':
        return this.#finish({ why: 'closed' });
      case 'abort':
        return this.#abort(input.reason, now);
      case 'stop':
      case 'start':
      case 'remove':
        return this.#handleRequest(input.type, this.#children.get(input.id), now);
      default:
        return this.#handleRun(input, this.#runs.get(input.run), now);
    }
  }

  #handleRequest(order: 'stop' | 'start' | 'remove', child: Child | undefined, now: number): void {
    if (child === undefined || this.ending) return;
    const { is } = child.phase;
    if (order === 'stop') this.#markForEnd(child, this.#isTemporary(child) ? 'remove' : 'down');
    else if (order === 'remove' && is === 'down') this.#children.delete(child.spec.id);
    else if (order === 'start' && (is === 'down' || is === 'waiting')) {
      if (is === 'down') child.requestedBy = 'again';
      this.#wait(child, now);
    }
  }

  #handleRun(input: Extract<SupervisorInput, { run: number }>, child: Child | undefined, now: number): void {
    if (child === undefined) {
      // It started after the supervisor had given it up, and nobody else would stop it.
      if (input.type === 'started') this.#effects.push({ do: 'stop', run: input.run });
      return;
    }
    const { phase } = child;
    if (input.type === 'started') {
      if (phase.is === 'starting') return this.#cameUp(child, now);
      if (phase.is !== 'stopping') return;
      this.#effects.push({ do: 'stop', run: input.run });
      return this.#enter(child, { ...phase, by: phase.by === 'kill' ? 'kill' : 'stop' });
    }
    // It was already killed, so its error does not matter.
    if (input.type === 'stop-failed' && !(phase.is === 'stopping' && phase.by === 'kill'))
      return this.#kill(child, 'it could not be stopped', now);
    if (input.type === 'start-failed' && phase.is === 'starting')
      return this.#gone(child, { how: 'start-failed', error: input.error }, now);
    this.#gone(child, exitOf(input, phase), now);
  }

  #cameUp(child: Child, now: number): void {
    const run = runOf(child) as number;
    const { id } = child.spec;
    child.requestedBy = undefined;
    child.starts += 1;
    this.#enter(child, { is: 'running', run, since: now });
    this.#tell(
      child.starts === 1 ? { type: 'started', id, run } : { type: 'restarted', id, run, restarts: child.starts - 1 },
    );
  }

  /** Its run has ended, or the supervisor has given it up. */
  #gone(child: Child, exit: Exit, now: number): void {
    const run = runOf(child) as number;
    const before = child.phase;
    this.#runs.delete(run);
    this.#enter(child, { is: 'down' });
    const then = child.afterEnd;
    child.afterEnd = undefined;
    const restartIn = then === undefined ? this.#restartDelay(child, exit, before, now) : undefined;
    const { id } = child.spec;
    this.#tell({ type: 'exited', id, run, exit, ...(restartIn === undefined ? {} : { restartIn }) });
    if (then === undefined) return this.#after(child, exit, restartIn, now);
    if (then !== 'start') child.requestedBy = undefined;
    if (then === 'remove') this.#children.delete(id);
    else if (then === 'start') this.#enter(child, { is: 'waiting' });
  }

  /** A child has ended by itself. Returns the delay before its restart in ms. Undefined: no restart. */
  #restartDelay(child: Child, exit: Exit, before: Phase, now: number): number | undefined {
    const { restart = 'permanent' } = child.spec;
    if (child.requestedBy !== undefined || restart === 'temporary') return undefined;
    if (restart === 'transient' && exit.how === 'normal') return undefined;
    if (!this.#intensity.allows(now)) {
      this.#finish({ why: 'gave-up', id: child.spec.id, exit, restarts: this.#restarts });
      return undefined;
    }
    this.#restarts += 1;
    const { backoff } = this.#rules;
    if (before.is === 'running' && now - before.since >= (backoff?.mostMs ?? 0)) child.attempts = 0;
    return delayOf(backoff, child.attempts++, this.#entropy);
  }

  #after(child: Child, exit: Exit, restartIn: number | undefined, now: number): void {
    const { id, significant = false } = child.spec;
    const { requestedBy: asked } = child;
    if (restartIn !== undefined) return this.#restart(child, now + restartIn);
    if (this.#isTemporary(child) || asked === 'add') this.#children.delete(id);
    if (asked === 'boot') return this.#finish({ why: 'start-failed', id, exit });
    child.requestedBy = undefined;
    if (this.#end?.why === 'gave-up') return this.#tell({ type: 'gave-up', id, exit, restarts: this.#restarts });
    if (significant && asked === undefined && this.#endsSupervisor()) this.#finish({ why: 'significant', id });
  }

  /** Whether the end of a significant child ends the supervisor. Only called for a child that ended by itself. */
  #endsSupervisor(): boolean {
    const { autoShutdown } = this.#rules;
    if (autoShutdown !== 'all-significant') return autoShutdown === 'any-significant';
    return ![...this.#children.values()].some(({ spec, phase }) => spec.significant && phase.is !== 'down');
  }

  /**
   * Restarts a child at `until`, with the others of its group. That includes children that had ended for good or were
   * stopped by hand, as in OTP. Temporary children end and do not return.
   */
  #restart(child: Child, until: number): void {
    this.#wait(child, until);
    const { strategy } = this.#rules;
    if (strategy !== 'one-for-all' && strategy !== 'rest-for-one') return;
    const all = [...this.#children.values()];
    const group = strategy === 'one-for-all' ? all : all.slice(all.indexOf(child) + 1);
    for (const other of group) {
      if (other === child) continue;
      // The whole group waits for the longest delay.
      other.notBefore = Math.max(other.notBefore, until);
      if (runOf(other) === undefined) this.#enter(other, { is: 'waiting' });
      else this.#markForEnd(other, this.#isTemporary(other) ? 'remove' : 'start');
    }
  }

  #finish(end: SupervisorEnd): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    for (const child of this.#children.values()) this.#markForEnd(child, 'down');
  }

  #abort(reason: string, now: number): void {
    this.#finish({ why: 'aborted', reason });
    this.#abortReason = reason;
    // All are killed at once, each with the full time.
    for (const child of [...this.#children.values()].toReversed()) this.#kill(child, reason, now);
  }

  /** Marks the child, which is ended when it is its turn. */
  #markForEnd(child: Child, then: AfterEnd): void {
    if (runOf(child) !== undefined) {
      child.afterEnd = then;
      this.#touched?.add(child);
      return;
    }
    child.requestedBy = undefined;
    this.#enter(child, { is: 'down' });
    if (then === 'remove') this.#children.delete(child.spec.id);
  }

  #kill(child: Child, why: string, now: number): void {
    const { phase } = child;
    if (phase.is === 'down' || phase.is === 'waiting') return;
    if (phase.is === 'stopping' && phase.by === 'kill') return;
    this.#effects.push({ do: 'kill', run: phase.run, why });
    const failure = phase.is === 'stopping' ? phase.failure : undefined;
    this.#enter(child, { is: 'stopping', run: phase.run, by: 'kill', until: now + this.#killTimeOf(child), failure });
  }

  /** How long a kill may take, in ms. A child supervisor gets twice as long, since it first waits for its children. */
  #killTimeOf({ spec }: Child): number {
    const { killMs = 5_000 } = this.#rules;
    return spec.kind === 'supervisor' ? 2 * killMs : killMs;
  }

  /** The child's current state has timed out. */
  #expire(child: Child, now: number): void {
    const { phase, spec } = child;
    if (phase.is === 'waiting') this.#touched?.add(child);
    else if (phase.is === 'starting') {
      const until = startDeadlineOf(spec, now);
      if (until > now) return this.#enter(child, { ...phase, until });
      this.#effects.push({ do: 'kill', run: phase.run, why: 'its start took too long' });
      const failure: Exit = { how: 'start-timeout' };
      this.#enter(child, {
        is: 'stopping',
        run: phase.run,
        by: 'abort',
        until: now + this.#killTimeOf(child),
        failure,
      });
    } else if (phase.is === 'stopping') {
      if (phase.by === 'stop') return this.#kill(child, `it did not stop within ${stopTimeoutOf(spec)} ms`, now);
      this.#gone(child, phase.failure ?? { how: 'abandoned' }, now);
    }
  }

  #settle(now: number): void {
    if (this.#over) return;
    if (this.#touched !== undefined) for (const child of this.#touched) this.#settleOne(child, now);
    else this.#settleAll(now);
    this.#touched?.clear();
    if (this.#end !== undefined && this.#runs.size === 0) {
      this.#over = true;
      this.#effects.push({ do: 'end', end: this.#end });
    } else if (!this.#up && this.#end === undefined && this.#booted()) {
      this.#up = true;
      this.#effects.push({ do: 'up' });
    }
  }

  #booted(): boolean {
    return ![...this.#children.values()].some(
      ({ requestedBy: asked, phase }) => asked === 'boot' && phase.is !== 'down',
    );
  }

  /** Children of a dynamic supervisor are independent, and stop at the same time, like in OTP's simple_one_for_one. */
  #settleOne(child: Child, now: number): void {
    if (child.afterEnd !== undefined) this.#endOne(child, now);
    else this.#startIfDue(child, now);
  }

  #settleAll(now: number): void {
    const all = [...this.#children.values()];
    const last = all.findLast(({ afterEnd: end }) => end !== undefined);
    if (last !== undefined) this.#endOne(last, now);
    if (this.#end !== undefined) return;
    const { strategy = 'one-for-one' } = this.#rules;
    if (strategy === 'one-for-one') this.#startEach(all, now);
    else if (last === undefined) this.#startNext(all, now);
  }

  /** Each child starts independently. Only the first starts keep the order. */
  #startEach(all: readonly Child[], now: number): void {
    let held = false;
    for (const child of all) {
      const first = child.requestedBy === 'boot' || child.requestedBy === 'add';
      if (!(first && held)) this.#startIfDue(child, now);
      held ||= first && child.phase.is !== 'down';
    }
  }

  /** One at a time, in order. */
  #startNext(all: readonly Child[], now: number): void {
    const next = all.find(({ phase }) => phase.is !== 'down' && phase.is !== 'running');
    if (next !== undefined) this.#startIfDue(next, now);
  }

  #startIfDue(child: Child, now: number): void {
    const { phase, spec } = child;
    if (phase.is !== 'waiting' || child.notBefore > now) return;
    const run = (this.#lastRun += 1);
    this.#runs.set(run, child);
    this.#enter(child, { is: 'starting', run, until: now + startTimeoutOf(spec) });
    this.#effects.push({ do: 'start', spec, run });
  }

  /** Ends a child. Does nothing if that has begun. */
  #endOne(child: Child, now: number): void {
    const { phase, spec } = child;
    if (phase.is === 'starting') {
      // There is no running child yet whose `stop()` could be called.
      this.#effects.push({ do: 'kill', run: phase.run, why: 'its start is no longer needed' });
      const grace = stopTimeoutOf(spec);
      const killTime = this.#killTimeOf(child);
      // It gets its full time, but no more than its start could have taken, so that it cannot block others forever.
      const until = grace === Infinity ? phase.until + killTime : now + Math.max(grace, killTime);
      this.#enter(child, { is: 'stopping', run: phase.run, by: 'abort', until });
    } else if (phase.is === 'running') {
      if (spec.shutdown === 'kill' || this.#abortReason !== undefined) return this.#kill(child, 'it has to end', now);
      this.#effects.push({ do: 'stop', run: phase.run });
      this.#enter(child, { is: 'stopping', run: phase.run, by: 'stop', until: now + stopTimeoutOf(spec) });
    }
  }

  #add(child: Child): void {
    this.#children.set(child.spec.id, child);
    this.#moving += 1;
    this.#touched?.add(child);
  }

  #wait(child: Child, due: number): void {
    child.notBefore = due;
    this.#enter(child, { is: 'waiting' });
  }

  #enter(child: Child, phase: Phase): void {
    this.#moving += Number(isMoving(phase)) - Number(isMoving(child.phase));
    child.phase = phase;
    const until = endOf(child);
    if (until === Infinity) this.#deadlines.delete(child);
    else this.#deadlines.set(child, until);
    this.#touched?.add(child);
  }

  #isTemporary({ spec }: Child): boolean {
    return spec.restart === 'temporary';
  }

  #tell(event: SupervisorEvent): void {
    this.#effects.push({ do: 'tell', event });
  }
}

/** How a run has ended, if the event arrived in this state. */
function exitOf(input: Extract<SupervisorInput, { run: number }>, phase: Phase): Exit {
  if (phase.is === 'stopping') {
    if (phase.failure !== undefined) return phase.failure;
    if (phase.by === 'kill') return { how: 'killed' };
  }
  // This includes a child that was asked to stop. As in OTP, its error is reported, but has no other effect.
  if (input.type === 'ended' && (input.exit.how === 'failed' || phase.is !== 'stopping')) return input.exit;
  return { how: 'stopped' };
}
