// Enforces the time limits of snapshots and stops inside an executor that several actors share. A step is one such call
// of user code.

import type { Clock } from '@muster/rexi';
import type { Host, HostedTask } from '@muster/worker/extension';

/** How often the time of open steps is counted, in ms. */
const tickMs = 50;
/** A longer gap between two ticks means that the process was blocked, and nobody can tell by whom. */
const maxCountedMs = 2 * tickMs;
/** Among how many snapshots the time is divided at most, so that snapshots that all hang are given up at last. */
const maxSharers = 10;

export interface StepLimit {
  readonly ms: number;
  /** Whether its time is divided among the open steps, which may compete for threads or connections. */
  readonly divides: boolean;
  /** Called at most once. The step goes on, but is no longer watched. */
  readonly late: () => void;
}

interface Step extends StepLimit {
  readonly actor: HostedTask;
  countedUntil: number;
  usedMs: number;
}

const byHost: WeakMap<Host, SharedDeadlines> = new WeakMap();

/**
 * Enforces the deadlines of snapshots and stops for actors that share a process. The agent cannot tell an actor that
 * hangs from one that waits for the others. So the executor keeps the deadlines, and the agent steps in only if the
 * process is silent for longer than it has announced.
 */
export class SharedDeadlines {
  readonly #clock: Clock;
  /** The oldest comes first. */
  readonly #steps: Set<Step> = new Set();
  #lastTurn: Promise<void> = Promise.resolve();
  #isTicking = false;

  static of(host: Host): SharedDeadlines {
    const deadlines = byHost.get(host) ?? new SharedDeadlines(host.clock);
    byHost.set(host, deadlines);
    return deadlines;
  }

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Actors that end together begin their steps in separate ticks, so that other actors make progress meanwhile. */
  async turn(actor: HostedTask): Promise<void> {
    await (this.#lastTurn = this.#lastTurn.then(() => new Promise((resolve) => this.#clock.soon(resolve))));
    this.#announce(actor);
  }

  /** Runs a step under its limit. If the actor has its own process, the agent enforces the limit instead. */
  async watch<T>(actor: HostedTask, limit: StepLimit, work: () => T): Promise<Awaited<T>> {
    if (!isShared(actor)) return await work();
    const step: Step = { ...limit, actor, countedUntil: this.#clock.now(), usedMs: 0 };
    this.#steps.add(step);
    this.#announce(actor);
    actor.host.flush();
    this.#planTick();
    try {
      return await work();
    } finally {
      this.#finish(step);
    }
  }

  /** Steps that began later may have waited behind this one, so their time begins anew. */
  #finish(finished: Step): void {
    let isBehind = false;
    for (const step of this.#steps) {
      if (isBehind) step.usedMs = 0;
      isBehind ||= step === finished;
    }
    if (this.#steps.delete(finished)) this.#announce(finished.actor);
  }

  #planTick(): void {
    if (this.#isTicking || this.#steps.size === 0) return;
    this.#isTicking = true;
    this.#clock.after(tickMs, () => {
      this.#isTicking = false;
      this.#count();
      this.#planTick();
    });
  }

  #count(): void {
    const [now, steps] = [this.#clock.now(), [...this.#steps]];
    for (const step of steps) {
      const ms = Math.min(now - step.countedUntil, maxCountedMs);
      step.usedMs += step.divides ? ms / Math.min(steps.length, maxSharers) : ms;
      step.countedUntil = now;
    }
    const late = steps.filter(({ usedMs, ms }) => usedMs >= ms);
    for (const step of late) this.#steps.delete(step);
    const speaker = steps.find(({ actor }) => actor.state !== 'ended');
    if (speaker !== undefined) this.#announce(speaker.actor);
    for (const step of late) step.late();
  }

  /**
   * Tells the agent how long the process may be silent. All open steps may block the process one after the other, each
   * for its `stopMs`.
   */
  #announce(actor: HostedTask): void {
    if (!isShared(actor)) return;
    const ms = (actor.job.actor?.rules.stopMs ?? 0) * Math.max(1, this.#steps.size) + maxCountedMs;
    tell(actor, 'watching', Buffer.from(String(ms)));
  }
}

/** Actors in the extra process of their kind. */
export const inExtraProcess: WeakSet<HostedTask> = new WeakSet();

export function isShared(actor: HostedTask): boolean {
  return actor.job.actor?.rules.isolation === 'shared' || inExtraProcess.has(actor);
}

/** Sends the agent a request that needs no answer. */
export function tell(actor: HostedTask, operation: string, payload: Uint8Array): void {
  if (actor.state !== 'ended') actor.host.send({ type: 'request', task: actor.id, request: 0, operation, payload });
}
