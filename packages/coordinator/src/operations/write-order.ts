// Replicas that ran the same writes in different orders would differ. So a service sends those of a shard one at a time.
import type { Coordinator } from '../hub/coordinator.ts';
import type { PartSpec } from '../placement/placement.ts';

interface Turn extends Disposable {
  /** Resolves when the request may begin. */
  readonly after: Promise<unknown> | undefined;
}

/** For each shard, the end of all its writes so far. */
const endsOf = new WeakMap<Coordinator, Map<PartSpec['shard'], Promise<unknown>>>();

/** Dispose of the turn when the request is over. Undefined: it needs none. */
export function turnToWrite(coordinator: Coordinator, job: string, replicas: readonly PartSpec[]): Turn | undefined {
  const shard = replicas[0]?.shard;
  if (shard === undefined || replicas.length === 1) return undefined;
  const incarnation = coordinator.current();
  const { jobs } = incarnation.members;
  if (jobs.has(job) && !jobs.writes(job)) return undefined;
  const ends = endsOf.get(coordinator) ?? new Map<PartSpec['shard'], Promise<unknown>>();
  const before = ends.get(shard);
  let end!: () => void;
  const own = new Promise<void>((resolve) => (end = resolve));
  ends.set(shard, before?.then(() => own) ?? own);
  endsOf.set(coordinator, ends);
  // Until a node is up, nobody knows whether the job writes.
  const isKnown = (): boolean => jobs.has(job) || incarnation.areUp(replicas);
  const known = before && incarnation.until(isKnown, incarnation.constants.connect);
  const after = known ? Promise.race([before, known.then(() => (jobs.writes(job) ? before : undefined))]) : before;
  return { after, [Symbol.dispose]: end };
}
