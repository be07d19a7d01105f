// Detects and breaks call cycles between actors that span several copies of a service.

import { ClusterError } from '@muster/rexi';
import type { JobView } from '@muster/worker/extension';
import type { ListedMember, ActorDirectory, Wait } from './actor-directory.ts';

interface DeadlockDetectorOptions {
  readonly address: string;
  readonly wallClock: () => number;
  readonly fail: (job: JobView, error: ClusterError) => void;
}

interface Step extends Wait {
  /** Unique among all nodes. */
  readonly name: string;
  /** The log position of the entry that lists the call. */
  readonly position: number;
}

/** Milliseconds after which a call is listed. A coordinator has ended the cycles among its own calls by then. */
const listedAfterMs = 500;
/** The maximum number of calls in an entry. The oldest come first, and the calls of a deadlock only grow older. */
const maxListed = 200;

/**
 * Breaks call cycles between actors that no single coordinator sees, because the calls entered through different copies
 * of the service. Each node lists in its renewals which actors wait for which. The lists are from different moments, so
 * a cycle counts only after all its calls were listed again.
 */
export class DeadlockDetector {
  readonly #options: DeadlockDetectorOptions;
  /** The calls of this node, by the number of their task. */
  readonly #calls: Map<number, { job: JobView; wait: Wait; seen?: { cycle: string; at: number } }> = new Map();

  constructor(options: DeadlockDetectorOptions) {
    this.#options = options;
  }

  /** The calls for this node's next entry. */
  get waits(): Wait[] {
    const until = this.#options.wallClock() - listedAfterMs;
    const open = [...this.#calls.values()].filter(({ job, wait }) => wait.at <= until && isAwaited(job));
    return open.slice(0, maxListed).map(({ wait }) => wait);
  }

  add(job: JobView, from: string, to: string): void {
    this.#calls.set(job.task.id, { job, wait: { id: job.task.id, from, to, at: this.#options.wallClock() } });
  }

  delete({ task }: JobView): void {
    this.#calls.delete(task.id);
  }

  /** Fails each call of this node that is the newest of a cycle. */
  check({ members }: ActorDirectory): void {
    const { address, fail } = this.#options;
    const steps = [...members.values()].flatMap(stepsOf);
    steps.sort((a, b) => a.at - b.at || (a.name < b.name ? -1 : 1));
    const older = new Map<string, Step[]>();
    for (const step of steps) {
      const call = step.name === `${address}/${step.id}` ? this.#calls.get(step.id) : undefined;
      const path = call && cycleOf(step, older);
      older.set(step.from, [...(older.get(step.from) ?? []), step]);
      if (call === undefined || path === undefined) continue;
      const [cycle, positions] = [path.map(({ name }) => name).join(), path.map(({ position }) => position)];
      if (call.seen?.cycle !== cycle) call.seen = { cycle, at: Math.max(...positions) };
      else if (Math.min(...positions) > call.seen.at && this.#calls.delete(step.id)) fail(call.job, errorOf(path));
    }
  }
}

/** A message may go on after its caller has left or has its answer. */
const isAwaited = (job: JobView): boolean => job.state !== 'dying' && job.isOver !== true && job.isAnswered !== true;

const stepsOf = ({ address, position, waits }: ListedMember): Step[] =>
  waits.map((wait) => ({ ...wait, name: `${address}/${wait.id}`, position }));

/** The shortest path back to the sender of `first`. */
function cycleOf(first: Step, bySender: ReadonlyMap<string, readonly Step[]>): Step[] | undefined {
  const paths = new Map([[first.to, [first]]]);
  for (const [actor, path] of paths) {
    if (actor === first.from) return path;
    for (const step of bySender.get(actor) ?? []) if (!paths.has(step.to)) paths.set(step.to, [...path, step]);
  }
  return undefined;
}

function errorOf(path: readonly Step[]): ClusterError {
  const actors = [path[0]?.from, ...path.map(({ to }) => to)].join(' → ');
  const text = `Deadlock: these actors wait for each other in a cycle: ${actors}. An actor handles one message at a time; pass the data in the arguments, or list a handler in "concurrent".`;
  return new ClusterError('bad_options', text, { detail: 'cycle' });
}
