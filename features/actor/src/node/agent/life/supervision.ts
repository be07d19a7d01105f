// Adapts an actor's rules (restart policy, time limits) to the options of the worker's `Supervisor`, which restarts the
// actor after a crash.

import { isKillStaged, startsAfter } from '@muster/worker/extension';
import type { Clock } from '@muster/rexi';
import type { ActorRules, ChildSpec, OwnChildSpec, SupervisorOptions } from '@muster/worker/extension';
import type { ActorEvictor } from '../actor-evictor.ts';
import { maxOwedMs } from './activation.ts';
import { maxPackingMs } from './hang-detector.ts';

interface Supervised extends Pick<ChildSpec, 'id' | 'start'> {
  readonly kind: string;
  readonly clock: Clock;
  readonly evictor: ActorEvictor;
  readonly waitedUntil: () => number;
  readonly rules: () => ActorRules;
  readonly nextRules: () => ActorRules;
}

// An actor's rules are read when needed, because they can change with each activation. Getters in object literals would
// take 2 KB for each actor.

/** The options of an actor's supervisor. */
export class Supervision implements SupervisorOptions {
  readonly autoShutdown = 'any-significant';
  readonly children: readonly ChildSpec[];
  readonly seams: SupervisorOptions['seams'];
  readonly intensity: Pick<ActorRules, 'maxRestarts' | 'withinMs'> = this;
  readonly #actor: Supervised;

  constructor(actor: Supervised) {
    this.#actor = actor;
    this.children = [new ActorSpec(actor)];
    this.seams = { clock: actor.clock };
  }

  /** The time that a shared executor may need to pack the state, to abandon the actor and to end. */
  get killMs(): number {
    const { rules, evictor, kind } = this.#actor;
    const isShared = rules().isolation === 'shared' || evictor.extraProcesses.has(kind);
    return 5_000 + 3 * rules().stopMs + maxPackingMs + (isShared ? maxOwedMs : 0);
  }

  get maxRestarts(): number {
    return isKillStaged() ? Infinity : this.#actor.rules().maxRestarts;
  }

  get withinMs(): number {
    return this.#actor.rules().withinMs;
  }
}

/** The actor as a child of its supervisor. */
class ActorSpec implements OwnChildSpec {
  readonly id: string;
  readonly start: ChildSpec['start'];
  readonly #actor: Supervised;

  constructor(actor: Supervised) {
    this.#actor = actor;
    this.id = actor.id;
    this.start = actor.start;
  }

  [startsAfter](): number {
    return this.#actor.waitedUntil();
  }

  get restart(): ActorRules['policy'] {
    return this.#actor.rules().policy;
  }

  get significant(): boolean {
    return this.restart !== 'permanent';
  }

  get startMs(): number {
    return this.#actor.nextRules().startMs;
  }

  get shutdown(): number {
    return this.#actor.rules().stopMs;
  }
}
