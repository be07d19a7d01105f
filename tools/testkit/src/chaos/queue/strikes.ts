// Injects the faults ("strikes") of the queue scenarios: kills, stops, drains or cuts off one part, and restores it.
import { setTimeout as pause } from 'node:timers/promises';
import type { Random } from '../../simulation/random.ts';
import type { ChaosLab } from '../lab/chaos-lab.ts';
import type { NodeProcess } from '../lab/node-process.ts';
import { now } from '../process/child.ts';
import { childrenOf, isAlive, signalAll } from '../process/machine.ts';
import { until } from '../process/wait.ts';
import type { Proxy } from '../proxy/proxy.ts';
import type { QueueStrike, QueueVictim } from '../runs/scenario.ts';
import type { Copies } from './copies.ts';
import type { Database } from './database.ts';
import { lease } from './recorded.ts';
import { patience, type QueueWorkload } from './queue-workload.ts';

export interface Scene {
  readonly lab: ChaosLab;
  readonly workload: QueueWorkload;
  readonly random: Random;
  readonly queue: string;
  /** Undefined: there is none, or it is the user's. */
  readonly database: Database | undefined;
  /** In front of the database. */
  readonly proxy: Proxy | undefined;
  /** Undefined: the nodes are one cluster. */
  readonly copies: Copies | undefined;
}

/** Time in ms after which the queue has given the jobs of a silent node to others. */
const givenUp = 18_000;
const lasting: ReadonlySet<QueueStrike> = new Set(['stop agent', 'stop runner', 'cut node', 'cut owner']);

/** Injects one fault into the queue workload. Resolves when the fault is over, and all that was killed has been started again. */
export async function strike(what: QueueStrike, scene: Scene): Promise<void> {
  const { lab, workload, random, database } = scene;
  if (what === 'restart copies') return restartAll(scene);
  const [how, whom] = what.split(' ') as [string, QueueVictim | 'owner'];
  const owner = await until('the queue runs', () => ownerOf(scene), patience);
  const isOwner = whom === 'owner' || whom === 'queue' || (what !== 'cut node' && random.chance(0.5));
  const others = [...lab.nodes.values()].filter((node) => node !== owner.node);
  const order = random.shuffled(others);
  // An overlap shows best where a long job runs. The jobs of a user have none.
  const busy = (): NodeProcess | undefined => order.find(({ id }) => now() - (workload.heard.get(id) ?? 0) < 200);
  const node = isOwner ? owner.node : await until('a long job runs', busy, lease).catch(() => order[0] as NodeProcess);
  // Nothing is promised for a machine that is frozen as a whole until its jobs are given up.
  const ms = lasting.has(what) ? givenUp : random.between(0.25, what === 'stop node' ? 1.25 : 2) * lease;
  const party = whom === 'service' || whom === 'database' ? 'services' : node.id;
  lab.timeline.note(party, how === 'kill' || how === 'stop' ? how : 'fault', what);

  if (how === 'cut') await cut(whom, node, ms, scene);
  else if (how === 'drain') lab.drain(node.id);
  else {
    const pids = await until(
      `there is something to ${what}`,
      () => {
        const found = whom === 'queue' ? [ownerOf(scene)?.pid ?? 0] : pidsOf(whom, node, owner.pid, scene);
        return found.some(isAlive) && found;
      },
      patience,
    );
    // All are stopped first, so that none sees the others die.
    signalAll(pids.filter(isAlive), 'SIGSTOP');
    const finish = (): void => signalAll(pids.filter(isAlive), how === 'stop' ? 'SIGCONT' : 'SIGKILL');
    process.once('exit', finish);
    if (how === 'stop') await pause(ms);
    process.off('exit', finish);
    finish();
    if (how === 'kill') await until('all are dead', () => !pids.some(isAlive), patience);
  }

  if (what === 'kill service') workload.startService();
  else if (what === 'kill database') await database?.start();
  else if (/^(?:kill|drain) (?:agent|node|owner)$/.test(what)) await restart(node, scene);
  lab.timeline.note(party, 'heal', `${what} is over`);
}

async function cut(
  whom: string,
  { id }: NodeProcess,
  ms: number,
  { lab, random, proxy, copies }: Scene,
): Promise<void> {
  const toDatabase = whom === 'database' ? proxy : copies?.proxies.get(id);
  const links = toDatabase === undefined ? [...lab.proxies.values()] : [toDatabase];
  const isAll = (link: Proxy): boolean => link === toDatabase || link === lab.proxy(id);
  const fault = { kind: random.pick(['hold', 'black-hole'] as const) };
  for (const link of links) link.fault(fault, ({ from }) => isAll(link) || from.endsWith(id));
  await pause(ms);
  for (const link of links) link.heal();
}

/** Starts a node again that is ending. The service of a copy ends and starts with it. */
async function restart(node: NodeProcess, scene: Scene): Promise<void> {
  const { lab, random, copies } = scene;
  copies?.killService(node.id);
  await node.gone(`node ${node.id}`, patience);
  await pause(random.between(0, lease));
  await (copies?.start(node.id, scene) ?? lab.restartAgent(node.id));
}

async function restartAll(scene: Scene): Promise<void> {
  for (const node of [...scene.lab.nodes.values()]) {
    scene.lab.drain(node.id);
    await restart(node, scene);
  }
}

/** The living process that has most recently activated the queue's actor. */
function ownerOf({ lab, queue }: Scene): { readonly node: NodeProcess; readonly pid: number } | undefined {
  const lives = [...lab.nodes.values()].flatMap((node) =>
    node.lines('actor-up').flatMap(({ actor, at, pid }) => {
      return String(actor).startsWith(`${queue}/`) && isAlive(Number(pid)) ? { node, at, pid: Number(pid) } : [];
    }),
  );
  return lives.toSorted((a, b) => a.at - b.at).at(-1);
}

function pidsOf(whom: string, node: NodeProcess, queue: number, { workload, random, database }: Scene): number[] {
  if (whom === 'service') return [random.pick(workload.services).pid];
  if (whom === 'database') return database?.pids ?? [];
  if (whom === 'agent') return [node.pid];
  if (whom === 'executors') return node.executors.filter((pid) => pid !== queue);
  if (whom === 'node' || whom === 'owner') return [...new Set([...treeOf(node.pid), ...node.marked])];
  return childrenOf(node.pid).flatMap(({ pid, command }) => (command.includes('runner/main.js') ? pid : []));
}

function treeOf(pid: number): number[] {
  return [pid, ...childrenOf(pid).flatMap((child) => treeOf(child.pid))];
}
