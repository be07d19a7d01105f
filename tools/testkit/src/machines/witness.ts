// Writes what jobs and actors really do on a simulated node into the history, whatever their agent knows.
import type { Task } from '@muster/worker';
import type { Script } from '../scripted/script.ts';
import type { Facts } from '../history/history.ts';
import { laneOf } from './sim-lanes.ts';
import type { JobWitness } from './sim-executors.ts';
import { isActor } from './sim-executors.ts';

export interface WitnessOptions {
  /** References of jobs that run on the machine. For actors: name, life of the node, and task. */
  readonly alive: Set<string>;
  /** Number of messages in the fullest mailbox of the node. */
  readonly waiting: () => number;
  readonly note: (event: string, facts: Facts) => void;
  /** The incarnation of the node. */
  readonly life: string;
  readonly scripts: Readonly<Record<string, Script>>;
}

/** Records the events of jobs and actors in the history, at the node where they run. */
export function witnessOf({ alive, waiting, note, life, scripts }: WitnessOptions): JobWitness {
  const kindRules = new Map(Object.values(scripts).flatMap(({ actor }) => (actor ? [[actor.kind, actor.rules]] : [])));
  const actorBegun = ({ ref, id, job }: Task): void => {
    const { maxRestarts, withinMs } = kindRules.get(job) ?? {};
    note('actor-begun', { ref, task: id, life, maxRestarts, withinMs });
  };
  /** The facts about a message: its actor, whether it excludes others, and the size of the fullest mailbox. */
  const messageOf = ({ job, actor }: Task): Facts => {
    const role = scripts[job]?.actor;
    return role === undefined ? {} : { actor, alone: !role.concurrent, size: role.rules.size, waiting: waiting() };
  };
  /** Whether the actor continues from a snapshot. */
  const keeps = (ref: string): boolean => (kindRules.get(ref.slice(0, ref.indexOf('/')))?.snapshotMs ?? 0) > 0;
  // An agent may restart an actor while the reaper is still ending that of the previous agent.
  const nameOf = ({ ref, id }: Task): string => (isActor(ref) ? `${ref} ${life} ${id}` : ref);
  return {
    begun: (task) => {
      const { ref, job, args, trace } = task;
      alive.add(nameOf(task));
      if (isActor(ref)) return actorBegun(task);
      const begins = Buffer.from(args.subarray(0, 16)).toString('hex');
      const child = trace?.correlationId !== undefined && { parent: trace.correlationId };
      note('job-begun', { ref, job, life, lane: laneOf(scripts[job]), args: begins, ...child, ...messageOf(task) });
    },
    started: (ref, { rows, bytes }) => note('job-start', { ref, rows, bytes }),
    widened: (ref, { rows, bytes }) => note('job-window', { ref, rows, bytes }),
    credited: (ref, { rows, bytes }) => note('job-credit', { ref, rows, bytes }),
    parked: (ref) => note('job-parked', { ref }),
    rows: (ref, count, bytes) => note('job-rows', { ref, count, bytes }),
    full: (idle, asked) => note('no-executor', { life, idle: idle.filter(keeps).length, asked }),
    blamed: (ref, by) => note('job-blamed', { ref, by }),
    over: (task, how, executor, cause) => {
      const { ref, id, job } = task;
      if (!alive.delete(nameOf(task))) return;
      if (isActor(ref)) return note('actor-gone', { ref, task: id, life, how });
      const died = executor !== undefined && { died: laneOf(scripts[job]), executor };
      note('job-over', { ref, how, life, ...died, ...(cause !== undefined && { cause }) });
    },
  };
}
