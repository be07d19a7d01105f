import {
  hopelessFor,
  laneIntensity,
  laneRules,
  Lanes,
  NodeTree,
  parentOfGroups,
  parentOfMemoryGroups,
  poolSettings,
} from '@muster/worker';
import type { NodeOptions } from './extensions.ts';

/**
 * Describes the supervision tree that a node with these options would have. It is the text of
 * `muster-worker --describe`, and starts nothing.
 */
export function describeNode(options: NodeOptions): string {
  const plan = NodeTree.plan(options);
  const lines = plan.flatMap((id, i) => {
    const last = i === plan.length - 1;
    const below = id === 'lanes' ? lanesOf(options) : [];
    return [
      branch(last ? '└─' : '├─', id, says(id, options)),
      ...below.map(
        ([lane, text], j) => `${last ? ' ' : '│'}  ${branch(j === below.length - 1 ? '└─' : '├─', lane, text)}`,
      ),
    ];
  });
  return [`node ${options.id}: parts start in this order; if one fails, the node exits with code 3`, ...lines].join(
    '\n',
  );
}

function branch(twig: string, id: string, text: string): string {
  return `${twig} ${id.padEnd(12)} ${text}`.trimEnd();
}

function says(id: string, options: NodeOptions): string {
  const { limits, spares } = poolSettings(options.pool ?? {});
  const { health, metrics } = options;
  const { firstMs, mostMs } = laneRules.backoff;
  const { maxRestarts, withinMs } = laneIntensity;
  const texts: Readonly<Record<string, string>> = {
    health: `/healthz and /readyz at ${health?.host ?? '127.0.0.1'}:${health?.port ?? 0}`,
    metrics: `/metrics at ${metrics?.host ?? '127.0.0.1'}:${metrics?.port ?? 0}`,
    executors: `at most ${limits.executors}, ${spares} spare, ${control()}, with a reaper; fails if none can be started for ${hopelessFor / 1_000} s`,
    lanes: `supervised separately: a lane is down after more than ${maxRestarts} deaths of executors within ${withinMs / 1_000} s, for ${firstMs / 1_000} to ${mostMs / 1_000} s`,
    objects: 'the object server and the access to objects of other nodes',
    sessions: 'links, sessions, leases and the job table',
    listener: `${options.listen}; starts last and stops first`,
    services: `dials ${options.dial?.join(', ')}, where services accept this node`,
  };
  return texts[id] ?? '';
}

/** How executors and their memory are controlled. */
function control(): string {
  const groups = parentOfGroups() === undefined ? 'without cgroups' : 'each in its own cgroup';
  return `${groups}, memory limits enforced by ${parentOfMemoryGroups() === undefined ? 'sampling' : 'sampling and the kernel'}`;
}

function lanesOf({ lanes = {} }: NodeOptions): [string, string][] {
  const known = Object.entries(new Lanes(lanes).settings(['default']));
  const lines = known.map(([lane, { concurrency, queue }]): [string, string] => [
    lane,
    `${concurrency} jobs at a time, ${queue.toLocaleString('en')} waiting`,
  ]);
  return [...lines, ['…', 'and every lane that a job names']];
}
