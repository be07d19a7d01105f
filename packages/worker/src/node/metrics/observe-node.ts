import type { Registry } from '@muster/metrics';
import { ownBuild, shownName } from '@muster/rexi';
import type { JobState } from '../jobs/job.ts';
import type { RequestedNode } from '../requests/requested-node.ts';
import { parkedSeconds } from './job-metrics.ts';
import type { KillCause } from './kill-cause.ts';

const jobStates = ['waiting', 'running', 'parked', 'dying'] as const;

/** Maps the states of the job table to the four states that metrics show. */
const shownState: Readonly<Record<JobState, (typeof jobStates)[number]>> = {
  queued: 'waiting',
  placing: 'waiting',
  waiting: 'waiting',
  resuming: 'waiting',
  sent: 'running',
  running: 'running',
  streaming: 'running',
  parked: 'parked',
  dying: 'dying',
};

/** Registers the metrics that are read from the agent's current state when they are collected. */
export function observeNode(registry: Registry, node: RequestedNode): void {
  const { agent, lanes, executors, objects } = node;
  registry.observed('muster_node_info', () => [[agent.id, ownBuild.version, 1]]);
  registry.observed('muster_node_release', () => [[executors.jobsRelease ?? 'unknown', 1]]);
  registry.observed('muster_node_draining', () => Number(agent.jobs.admission.draining));
  registry.observed('muster_jobs', () => jobsByState(node));
  registry.observed('muster_job_parked_seconds_total', () => parkedNow(node));
  registry.observed('muster_cleanup_oldest_seconds', () => oldestCleanups(node));
  const settings = (): [string, { readonly concurrency: number }][] =>
    Object.entries(lanes.settings(Array.from(executors.jobs.values(), ({ lane }) => lane)));
  registry.observed('muster_lane_slots', () => settings().map(([lane, { concurrency }]) => [lane, concurrency]));
  registry.observed('muster_lane_up', () =>
    settings().map(([lane]) => [lane, Number(lanes.watch?.trouble(lane) === undefined)]),
  );
  registry.observed('muster_sessions', () => sessionsByState(node));
  registry.observed('muster_objects', () => objects.table.stats().objects);
  registry.observed('muster_objects_bytes', () => objects.table.stats().bytes);
  registry.observed('muster_objects_budget_bytes', () => objects.table.stats().budget);
  registry.observed('muster_objects_refused_total', () => objects.table.stats().refused);
  registry.observed('muster_object_transfer_bytes_total', () => Object.entries(objects.transferred));
}

/**
 * Counts jobs by lane and state. Each lane reports all states, since Prometheus does not treat an absent series as 0.
 */
function jobsByState({ agent, executors }: RequestedNode): [string, string, number][] {
  const lanes = new Map<string, Record<(typeof jobStates)[number], number>>();
  const countsOf = (lane: string): Record<(typeof jobStates)[number], number> => {
    const counts = lanes.get(lane) ?? { waiting: 0, running: 0, parked: 0, dying: 0 };
    lanes.set(lane, counts);
    return counts;
  };
  for (const { lane } of executors.jobs.values()) countsOf(lane);
  // There may be a hundred thousand.
  for (const { entry, state, isOwn } of agent.jobs.all) if (!isOwn) countsOf(entry.lane)[shownState[state]] += 1;
  return [...lanes].flatMap(([lane, counts]) =>
    jobStates.map((state): [string, string, number] => [lane, state, counts[state]]),
  );
}

/** How long each running stream has waited for credit. The counter itself grows only when a stream ends. */
function* parkedNow({ agent, clock }: RequestedNode): Generator<[string, number]> {
  const now = clock.now();
  for (const job of agent.jobs.all)
    if (job.entry.stream && !job.isOwn) yield [shownName(job.entry.name), parkedSeconds(job, now)];
}

function oldestCleanups({ agent, clock }: RequestedNode): [KillCause, number][] {
  const oldest = new Map<KillCause, number>();
  for (const { killed } of agent.jobs.all)
    if (killed !== undefined) oldest.set(killed.cause, Math.min(killed.since, oldest.get(killed.cause) ?? Infinity));
  return Array.from(oldest, ([cause, since]) => [cause, (clock.now() - since) / 1_000]);
}

function sessionsByState({ agent, sessions }: RequestedNode): [string, number][] {
  const linked = new Set<string>();
  const guarded = new Set<string>();
  for (const { role, incarnation } of agent.peers) {
    if (role === 'coordinator') linked.add(incarnation);
    else if (role === 'guardian') guarded.add(incarnation);
  }
  const count = { linked: 0, unguarded: 0, unlinked: 0 };
  for (const { incarnation } of sessions.all) {
    if (!linked.has(incarnation)) count.unlinked += 1;
    else if (guarded.has(incarnation)) count.linked += 1;
    else count.unguarded += 1;
  }
  return Object.entries(count);
}
