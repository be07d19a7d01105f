// Tracks the jobs that a job has started, and waits until they are certainly dead, so that a retry cannot overlap them.
import type { Clock } from '@muster/base';
import { pause } from '@muster/base';
import type { Constants } from '@muster/rexi';
import type { ClusterNode } from '../session/node.ts';

interface Timing {
  readonly clock: Clock;
  readonly constants: Constants;
}

/** A job, and the session in which it was cast. */
export interface CastJob {
  readonly node: ClusterNode;
  readonly session: number;
  readonly counter: number;
}

/** Resolves when nothing of the job runs any more. With `kills`, the job first gets its signal and the usual grace. */
export async function whenDead(job: CastJob, { clock, constants }: Timing, kills: boolean): Promise<void> {
  await job.node.session.whenSurelyDead(job.counter, constants.killGrace, kills);
  // The reaper of a frozen agent counts from a later moment than the last heartbeat that was heard here.
  if (!isInSession(job)) await pause(constants.heartbeat + constants.kill, { clock });
}

export function isInSession({ node, session }: CastJob): boolean {
  return node.session.isOpen && node.session.number === session;
}

/**
 * Tracks all jobs that one job has started, directly or not, until each is certainly dead. Messages to actors do not
 * count.
 */
export class Descendants {
  /** The descendants of jobs that may still make requests, by node and counter. */
  static readonly #members: WeakMap<ClusterNode, Map<number, Descendants>> = new WeakMap();
  /** The descendants that may still run. */
  readonly open: Set<CastJob> = new Set();
  /** The facts about itself that the ancestor has received. */
  readonly ancestorPart: unknown;
  readonly #timing: Timing;
  #emptied: (() => void) | undefined;

  constructor(timing: Timing, ancestorPart: unknown) {
    this.ancestorPart = ancestorPart;
    this.#timing = timing;
  }

  /** Undefined: nobody waits for the descendants of this running job. */
  static of(node: ClusterNode, counter: number): Descendants | undefined {
    const handler: object | undefined = node.session.casts.get(counter);
    return handler instanceof Ancestor ? handler.descendants() : Descendants.#members.get(node)?.get(counter);
  }

  add(node: ClusterNode, counters: readonly number[]): void {
    const members = Descendants.#members.get(node) ?? new Map<number, Descendants>();
    Descendants.#members.set(node, members);
    for (const counter of counters) {
      const job = { node, session: node.session.number, counter };
      members.set(counter, this);
      this.open.add(job);
      void whenDead(job, this.#timing, false).then(() => {
        members.delete(counter);
        this.open.delete(job);
        if (this.open.size === 0) this.#emptied?.();
      });
    }
  }

  /** Resolves when all descendants are dead. Only one caller may wait, after the ancestor has ended. */
  async whenDead(): Promise<void> {
    if (this.open.size > 0) await new Promise<void>((resolve) => (this.#emptied = resolve));
  }
}

/** The handler of a cast whose descendants are followed. */
export abstract class Ancestor {
  /** Called when the job asks for something. */
  abstract descendants(): Descendants;
}
