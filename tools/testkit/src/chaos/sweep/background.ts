/**
 * Handles queued jobs for a chaos sweep (see `sweep.ts`): waits until the queues are idle, and kills a node between a
 * job's end and its report. A runner reaches its own node without a proxy, so the sweep halts the runner's process
 * instead of its traffic.
 */
import { connect, type Cluster } from 'muster';
import { noGuardian } from '@muster/coordinator';
import { readFileSync } from 'node:fs';
import type { NodeProcess } from '../lab/node-process.ts';
import { now } from '../process/child.ts';
import { childrenOf, signalAll } from '../process/machine.ts';
import type { Deployment } from './deployment.ts';
import { callerOf, runnersIn, runsSince, type JobRun } from './job-runs.ts';

/** A trial does not wait for a job that is delayed by more than this many ms. */
const soon = 5_000;

/** A runner that is halted for much longer loses its lease, in ms. */
const longestHalt = 1_500;

/** The error codes of a crash. A job may rightly fail with one, for example if it has only one attempt. */
const crashCodes: ReadonlySet<unknown> = new Set(['down', 'executor_lost', 'fenced', 'killed']);

/** Waits until no job runs, is due or is still to be repeated, except `endless` ones. Resolves with the names of all that remain. */
export async function settle(
  deployment: Deployment,
  ms: number,
  endless: readonly string[],
  signal?: AbortSignal,
): Promise<string[]> {
  const { traffic } = deployment;
  await using cluster = traffic.queues.size > 0 ? await observerOf(deployment) : undefined;
  const queues = [...traffic.queues].flatMap((name) => cluster?.queue(name) ?? []);
  const hurried = new Set<string>();
  for (const deadline = now() + ms; ; await deployment.pause(100)) {
    signal?.throwIfAborted();
    const looked = now();
    const open: string[] = [];
    deployment.unfinished.clear();
    for (const queue of queues)
      // In the order of a job's life, so that none slips between two lists.
      for (const state of ['delayed', 'waiting', 'running', 'delayed', 'waiting', 'failed'] as const)
        for await (const { id, job, runAt, error } of queue.list({ state })) {
          const isBackingOff = state === 'delayed' && error !== undefined && !hurried.has(id);
          if (isBackingOff || (state !== 'failed' && runAt < now() + soon)) open.push(job);
          else deployment.unfinished.set(id, { job, thrown: crashCodes.has(error?.code) ? undefined : error?.message });
          if (isBackingOff) await queue.runNow(id).finally(() => hurried.add(id));
        }
    for (const { schedules } of await Promise.all(queues.map((queue) => queue.stats())))
      for (const { job } of schedules) deployment.unfinished.set(job, { job, thrown: undefined });
    open.push(...runsSince(deployment, 0).flatMap(({ job, to }) => (to > looked ? job : [])));
    if (open.every((job) => endless.includes(job)) || now() > deadline) return open;
  }
}

/** Connects a client to inspect the queues. Undefined if no node is left, as after a script that ran its own. */
function observerOf({ endpoints: { nodes, secretFile } }: Deployment): Promise<Cluster> | undefined {
  if (nodes.length === 0) return undefined;
  const observer = { nodes, minNodes: nodes.length, reminders: false, id: 'queues-sweep' };
  return connect({ ...observer, secret: readFileSync(secretFile, 'utf8'), seams: { spawn: noGuardian } });
}

/**
 * Kills the node of a queued job after the job has finished, but before its queue knows that. `length`: the job's
 * duration in ms. `start` starts the job. Returns undefined if the kill missed that window.
 */
export async function killWithResult(
  deployment: Deployment,
  { job, length }: { readonly job: string; readonly length: number },
  start: () => Promise<JobRun | undefined>,
): Promise<JobRun | undefined> {
  const { lab, timeout } = deployment;
  const runners = new Map(Array.from(lab.nodes.values(), (node) => [node, runnersOf(node)]));
  const callers = [...runnersIn(deployment)];
  const isShort = length < longestHalt || deployment.isInside;
  if (isShort) for (const [node, pids] of runners) node.setTrap({ job, callers, pids });
  try {
    const met = await start();
    if (met === undefined) return undefined;
    const node = lab.node(met.node);
    // A node inside the service halts itself at the trap, and ends when the service is killed.
    const hasHalted = (): boolean => node.lines('halted').some(({ ref }) => ref === met.ref);
    if (deployment.isInside) return (await deployment.happens(hasHalted, length + timeout)) ? met : undefined;
    const end = (): number => node.lines('gone').find(({ ref }) => ref === met.ref)?.at ?? Infinity;
    await deployment.pause(length - longestHalt);
    signalAll(runners.get(node) ?? [], 'SIGSTOP');
    const halted = isShort ? met.from : now();
    const hasEnded = await deployment.happens(() => end() < Infinity, timeout);
    const wasCut = node.lines('session-ended').some(({ incarnation }) => incarnation === callerOf(met.ref));
    if (!hasEnded || wasCut || end() < halted) return undefined;
    signalAll(runners.get(node) ?? [], 'SIGKILL');
    await lab.killAgent(node.id);
    return met;
  } finally {
    for (const [node, pids] of runners) {
      node.setTrap(undefined);
      signalAll(pids, 'SIGCONT');
    }
  }
}

function runnersOf(node: NodeProcess): number[] {
  return childrenOf(node.pid).flatMap(({ pid, command }) => (command.includes('runner/main.js') ? pid : []));
}
