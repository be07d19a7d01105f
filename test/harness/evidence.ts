import type { Cluster } from 'muster';
import { changedAt, filesBelow, isAlive, now } from '@muster/testkit/chaos';
import type { Proxy, Wire } from '@muster/testkit/chaos';
import { expect } from 'vitest';
import type { Coordinator } from './coordinator.ts';
import { strays } from './leftovers.ts';
import type { Lab } from './lab.ts';
import { failureOf, until } from './wait.ts';
import type { Line, Worker } from './worker.ts';

/** Jobs beat every few milliseconds; one that is silent for so long on a busy machine is dead. */
const beatLateness = 150;

/** Looking at all processes takes its time on a busy machine; when jobs died is told by their files and their nodes. */
const lateLook = 1_000;

/** When the last job was alive by each of three sources. */
interface Deaths {
  /** Processes that had begun a job of the incarnation, and what they had started: when they were seen to be gone. */
  readonly processes: number;
  /** When the nodes said that the last job of the session was dead; absent where nobody asks them. */
  readonly nodes?: number;
  /** When a job last touched its file. */
  readonly beats: number;
}

/** Where to look. */
export interface Scene {
  readonly observer?: Cluster;
  readonly workers: readonly Worker[];
  readonly incarnation: string;
  readonly beat: string;
}

/** Jobs of an incarnation that are alive: processes that have begun one, and what any job has started. */
export function runners(workers: readonly Worker[], incarnation: string): number[] {
  return workers.flatMap((worker) => [...worker.startedFor(incarnation), ...worker.company]).filter(isAlive);
}

/** Jobs in the tables of the nodes, all incarnations together. */
export async function jobsAt(observer: Cluster, workers: readonly Worker[]): Promise<number> {
  const stats = await Promise.all(workers.map(({ id }) => observer.request(id, 'stats') as Promise<{ jobs: number }>));
  return stats.reduce((sum, { jobs }) => sum + jobs, 0);
}

/** When something last beat in a directory. */
export function lastBeat(dir: string): number {
  return Math.max(0, ...filesBelow(dir).map((file) => changedAt(file) ?? 0));
}

/** Waits until `count` jobs have beaten in a directory. */
export async function beating(dir: string, count: number): Promise<void> {
  await until(`${count} jobs are alive in ${dir}`, () => filesBelow(dir).length >= count);
}

/**
 * Begins a blocked, a forking, a streaming and a busy job at each node, and waits until all are alive. The busy one comes last: it
 * would take a processor from the others while they start.
 */
export async function beginBadJobs(
  begin: (job: string) => unknown,
  { beat, nodes = 1, busy = 'spin' }: { beat: string; nodes?: number; busy?: 'spin' | 'hold' },
): Promise<void> {
  for (const job of ['block', 'fork', 'tick']) await begin(job);
  // A forking job has two files.
  await beating(beat, 4 * nodes);
  await begin(busy);
  await beating(beat, 5 * nodes);
}

/** Begins those jobs at one node, from this process. Each promise is for the code of a job's end, and when it came. */
export async function callBadJobs(
  cluster: Cluster,
  node: string,
  beat: string,
  busy: 'spin' | 'hold' = 'spin',
): Promise<Promise<{ code: string; at: number }>[]> {
  // By default, a request waits some seconds for its node to return, and runs again.
  const options = { node, retry: { down: 0 } };
  const ends: Promise<{ code: string; at: number }>[] = [];
  const one = (job: string): void => {
    const end =
      job === 'tick' ? cluster.stream(job, { beat }, options).toArray() : cluster.call(job, { beat }, options);
    ends.push(failureOf(end).then(({ code = '' }) => ({ code, at: now() })));
  };
  await beginBadJobs(one, { beat, busy });
  return ends;
}

/** For `beginBadJobs`: a coordinator begins a job at all of its nodes, under the job's name. */
export function scatterBy(coordinator: Coordinator, beat: string): (job: string) => Promise<void> {
  return (job) => coordinator.begin(job, 'scatter', job, { beat }, { over: 'nodes' });
}

/** Waits until nothing of an incarnation runs, by all three sources. */
export async function untilDead(scene: Scene, ms?: number): Promise<Deaths> {
  const { workers, incarnation, beat } = scene;
  const silent = (): boolean => runners(workers, incarnation).length === 0;
  const dead = async (): Promise<Deaths | false> => {
    if (!silent()) return false;
    const deaths = { processes: now(), beats: lastBeat(beat) };
    await until('the files had time to change', () => now() > deaths.processes + beatLateness);
    // What the nodes tell of their starts has been read by now.
    return silent() && lastBeat(beat) === deaths.beats && deaths;
  };
  const deaths = await until(`no process of ${incarnation} is left`, dead, ms).catch((cause: Error) => {
    throw new Error(`${cause.message} The nodes say: ${JSON.stringify(endsOf(scene))}.`, { cause });
  });
  return scene.observer === undefined ? deaths : { ...deaths, nodes: await saidGone(scene.observer, scene) };
}

/** For test/timing: fails if a source says that a job was alive `bound` milliseconds after `since`. */
export async function expectDeadWithin(bound: number, since: number, scene: Scene): Promise<void> {
  const { processes, nodes = 0, beats } = await untilDead(scene, bound + 30_000);
  const ms = Math.round(Math.max(beats, nodes, processes - lateLook) - since);
  tell('the last job died', { ms, bound });
  expect(ms, JSON.stringify(endsOf(scene))).toBeLessThanOrEqual(bound);
}

/** What has ended the session of an incarnation at each node, once all have told. */
export function endedBy({ workers, incarnation }: Omit<Scene, 'beat'>): Promise<unknown[]> {
  const causeAt = (worker: Worker): unknown =>
    worker.lines('session-ended').find((line) => line['incarnation'] === incarnation)?.['by'];
  return until('each node has ended the session', () => workers.every(causeAt) && workers.map(causeAt));
}

/** How the sessions of an incarnation have ended, for who wonders why it took so long. */
function endsOf({ workers, incarnation }: Scene): unknown[] {
  const events = ['fence', 'session-ended', 'session-gone', 'link-ended'];
  return workers.flatMap(({ history }) =>
    history.filter((line) => line['incarnation'] === incarnation && events.includes(line.event)),
  );
}

/** When the last of the nodes had buried the incarnation's session, which by then is in no table. */
async function saidGone(observer: Cluster, { workers, incarnation }: Scene): Promise<number> {
  const lines = (event: string): Line[] =>
    workers.flatMap((worker) => worker.lines(event)).filter((line) => line['incarnation'] === incarnation);
  await until('every session is over', () => lines('session-gone').length === lines('session-opened').length);
  await until('no job is in a table', async () => (await jobsAt(observer, workers)) === 0);
  return Math.max(...lines('session-gone').map(({ at }) => at));
}

/** Waits until a lab whose nodes are up is as it is while nothing runs. */
export async function quiet(lab: Lab, ms = 30_000): Promise<void> {
  let left: string[] = [];
  await until('no process or file is left', () => (left = strays(lab)).length === 0, ms).catch((error: Error) => {
    throw new Error(`${error.message} There are: ${left.join('; ')}`);
  });
}

/** A figure for the reader of the test's output. */
export function tell(what: string, figures: object): void {
  const text = Object.entries(figures).map(([name, value]) => `${name} ${String(value)}`);
  console.log(`    ${what}: ${text.join(', ')}`);
}

/** The connection of the coordinator that came last. */
export function lastWire(proxy: Proxy): Wire {
  return proxy.of('coordinator').at(-1) as Wire;
}

/** The sessions that this coordinator's node has opened, and how often one of them went on over another link. */
export function sessionsOf(node: Worker, cluster: Cluster): { opened: number; resumed: number } {
  const own = (event: string): number =>
    node.lines(event).filter((line) => line['incarnation'] === cluster.incarnation).length;
  return { opened: own('session-opened'), resumed: own('session-resumed') };
}
