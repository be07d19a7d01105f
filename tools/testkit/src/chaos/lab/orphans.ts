// Finds the orphans in a chaos lab: assigns each descendant of a node or service to a job, and asks `callers.ts`
// whether that job is still wanted.
import { isGuardian } from '../coordinator/coordinator-process.ts';
import type { Child } from '../process/child.ts';
import type { ProcessFacts } from '../process/machine.ts';
import {
  descendants,
  isAlive,
  isExecutors,
  lockLimitOf,
  processesWith,
  startTimeOf,
  variableOf,
} from '../process/machine.ts';
import type { Callers, Loss } from './callers.ts';
import { endOf, lossOfJob } from './callers.ts';
import { isExecutor, type Line, markerName, type NodeProcess } from './node-process.ts';

/** A process whose work no living caller wants. */
export interface Orphan extends Loss {
  readonly pid: number;
  readonly command: string;
  /** Its node, or `service` if a service has started it. */
  readonly node: string;
  /** Its job. If several may have started it, their names are joined by "or". Undefined: none is known. */
  readonly job?: string | undefined;
}

/** Where to search, and who is alive. */
export interface Scene extends Callers {
  /** All nodes that were started, including ended ones. */
  readonly nodes: readonly NodeProcess[];
  readonly services: readonly Child[];
  /** See `Subreapers.pids`. */
  readonly subreapers: ReadonlyMap<number, number>;
}

type Finding = Loss & Pick<Orphan, 'job'>;

/** The helper processes that may outlive their agent for a moment. The last one limits the time of the agent's exit. */
const helpers = /(?:reaper|runner|guardian)\/main\.js|--eval process\.stdin\.on\('close'/;

/** A busy agent notes the start of a job up to this many ms after its executor has begun. */
const noteLagMs = 1_000;

/**
 * Finds orphans among all descendants of nodes and services. The kernel lists the descendants, so the marks by which Muster kills
 * only tell whose they are.
 */
export function orphansIn(scene: Scene): Orphan[] {
  const below = descendants();
  const ofNodes = scene.nodes.flatMap((node) => {
    const all = processesOf(scene, node, below);
    const judge = judgeOf(scene, node, all);
    return all.flatMap((one) => {
      const finding = judge(one);
      return finding === undefined ? [] : { pid: one.pid, command: one.command, node: node.id, ...finding };
    });
  });
  const ofServices = scene.services.flatMap((service) => {
    const [since, subreaper] = [endOf(service), scene.subreapers.get(service.pid)];
    if (since === undefined || subreaper === undefined) return [];
    // A guardian has to stay until it has reached all nodes.
    const left = below(subreaper).filter(({ command }) => !isGuardian(command));
    return left.map(({ pid, command }): Orphan => ({
      pid,
      command,
      node: 'service',
      why: 'its coordinator is gone',
      since,
    }));
  });
  const others = ofServices.filter(({ pid }) => !ofNodes.some((one) => one.pid === pid));
  return [...ofNodes, ...others].filter(({ pid }) => isAlive(pid));
}

function processesOf(scene: Scene, node: NodeProcess, below: (pid: number) => ProcessFacts[]): ProcessFacts[] {
  const subreaper = scene.subreapers.get(node.service ?? node.pid);
  const all = below(subreaper ?? node.pid);
  if (node.service === undefined) return subreaper === undefined ? withMarked(scene, node, all) : all;
  // The service has processes of its own, and perhaps other nodes. They are judged when it has ended.
  const isAlone = scene.nodes.filter(({ service }) => service === node.service).length === 1;
  return isAlone ? all.filter(({ pid }) => isExecutors(pid) || lockLimitOf(pid) !== undefined) : [];
}

/**
 * Adds the processes that carry the node's mark. Without a subreaper, nothing else finds those that left their parent.
 */
function withMarked({ nodes }: Scene, node: NodeProcess, attached: readonly ProcessFacts[]): ProcessFacts[] {
  if (nodes.findLast(({ id }) => id === node.id) !== node) return [];
  const marked = processesWith(`${markerName}=${node.id}/`, node.mark);
  return [...new Map([...attached, ...marked].map((one) => [one.pid, one])).values()];
}

/** Returns a function that tells why a process below this node is an orphan, or undefined if it is not one. */
function judgeOf(
  scene: Scene,
  node: NodeProcess,
  all: readonly ProcessFacts[],
): (one: ProcessFacts) => Finding | undefined {
  const executors = all.filter(({ command, parent }) => isExecutor(command) && !isForkOfExecutor(parent));
  const ends = new Map(node.lines('gone').map(({ ref, at }) => [ref, at]));
  const starts = node.lines('start');
  const endOfJob = ({ ref }: Line): number => ends.get(ref) ?? Infinity;
  const runningIn = ({ pid }: ProcessFacts): Line[] =>
    starts.filter((job) => job['pid'] === pid && !ends.has(job['ref']));

  function isForkOfExecutor(parent: number): boolean {
    return all.some(({ pid, command }) => pid === parent && isExecutor(command));
  }

  /** The ancestor that the agent or an executor has started, or that has lost its parent. */
  function rootOf(one: ProcessFacts): ProcessFacts {
    const parent = all.find(({ pid }) => pid === one.parent);
    return parent === undefined || parent.pid === node.pid || executors.includes(parent) ? one : rootOf(parent);
  }

  /** Undefined: one of these jobs is wanted. */
  function lossOfAll(jobs: readonly Line[]): Finding | undefined {
    const since = endOf(node);
    const job = [...new Set(jobs.map((line) => String(line['job'])))].join(' or ') || undefined;
    if (since !== undefined) return { why: 'its agent is gone', since, job };
    const losses = jobs.flatMap((line) => (ends.has(line['ref']) ? [] : [lossOfJob(scene, node, line)]));
    if (losses.includes(undefined)) return undefined;
    const ended = jobs.length === 0 ? undefined : Math.max(...jobs.map(endOfJob));
    return { ...(losses.at(-1) ?? { why: 'its job is gone', since: ended }), job };
  }

  function ofExecutor(executor: ProcessFacts): Finding | undefined {
    const jobs = runningIn(executor);
    if (endOf(node) !== undefined) return lossOfAll(jobs);
    const unwanted = jobs.filter((job) => lossOfJob(scene, node, job) !== undefined);
    return unwanted.length === 0 ? undefined : lossOfAll(unwanted);
  }

  function ofProgram(root: ProcessFacts): Finding | undefined {
    const executor = executors.find(({ pid }) => pid === root.parent) ?? executors.find((one) => hasMarkOf(one, root));
    const { earliest, latest } = startTimeOf(root);
    const ranThen = starts.filter((job) => job.at <= latest && endOfJob(job) >= earliest);
    if (executor === undefined) {
      const hasLostExecutor = variableOf(root.pid, markerName) !== undefined || lockLimitOf(root.pid) !== undefined;
      const jobs = ranThen.length > 0 ? ranThen : starts.filter(({ at }) => at > latest && at < latest + noteLagMs);
      return lossOfAll(jobs.filter(({ pid }) => !hasLostExecutor || !isAlive(Number(pid))));
    }
    const jobs = [...ranThen.filter(({ pid }) => pid === executor.pid), ...runningIn(executor)];
    const hasActor = node.lines('actor-up').some(({ pid }) => pid === executor.pid);
    const starter = variableOf(root.pid, 'MUSTER_STARTED_BY');
    // Programs of the module and of `ctx.local` have odd numbers. Programs that their threads start, such as the
    // compiler of TypeScript, have none.
    const mayStay =
      starter === undefined ? root.parent === executor.pid || jobs.length === 0 : Number(starter) % 2 === 1;
    return (mayStay || hasActor) && endOf(node) === undefined ? undefined : lossOfAll(jobs);
  }

  return (one) => {
    if (executors.includes(one)) return ofExecutor(one);
    const root = rootOf(one);
    const isPartOfNode = [root.pid, root.parent].includes(node.pid) || helpers.test(root.command);
    return isPartOfNode ? undefined : ofProgram(root);
  };
}

function hasMarkOf(executor: ProcessFacts, { pid }: ProcessFacts): boolean {
  const marks = [lockLimitOf, (of: number) => variableOf(of, markerName)];
  return marks.some((markOf) => markOf(pid) !== undefined && markOf(pid) === markOf(executor.pid));
}

export function describeOrphan({ pid, command, node, job, why }: Orphan): string {
  const whose = job === undefined ? node : `the job ${job} on ${node}`;
  return `process ${pid} of ${whose} (${isExecutor(command) ? 'its executor' : command.slice(0, 200)}): ${why}`;
}
