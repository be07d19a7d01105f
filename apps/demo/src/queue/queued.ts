import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Attempt } from 'muster/queue';
import { connect } from 'muster';
import type { DataSet } from '../data/data-set.ts';
import type { Group } from '../data/groups.ts';
import { addGroup } from '../data/groups.ts';
import { textIn } from '../data/row.ts';
import { timeline } from '../kill/timeline.ts';
import { aside, many, say, show, title } from '../screen/screen.ts';
import type { Column } from '../screen/table.ts';
import { table } from '../screen/table.ts';
import { count, time } from '../screen/words.ts';
import type { Stage } from '../stage/stage.ts';
import type * as jobs from './jobs.ts';

const peers = ['q1', 'q2'];
const mostJobs = 48;
/** As the queue declares it. */
const perNode = 4;
const barWidth = 24;
/** Milliseconds for one job, on a machine that is busy. */
const timeout = 90_000;

const jobsFile = fileURLToPath(new URL('./jobs.js', import.meta.url));
const serviceFile = fileURLToPath(new URL('./service.js', import.meta.url));

/** Kills a service that has queued work, and shows that all of it was done. @throws when some was not. */
export async function queued(stage: Stage, data: DataSet): Promise<void> {
  const work = workOf(data);
  title(`7  The queue: ${many(work.length, 'job')} that must be done, whatever becomes of the service`);
  const obstacle = await whyNoLog();
  if (obstacle !== undefined) {
    say('This part is left out: a queue keeps its log with the package lmdb, which cannot be loaded.');
    return aside(obstacle);
  }
  say(`Two more nodes have a queue. A service adds jobs that count the ${data.what} by ${data.group.field} …`);
  const workFile = join(stage.dir, 'work.json');
  const [nodes] = await Promise.all([stage.startPeers(peers, jobsFile), writeFile(workFile, JSON.stringify(work))]);
  const addresses = nodes.map(({ address }) => address);
  const service = stage.addCoordinator({ nodes: addresses, secretFile: stage.secretFile, workFile }, serviceFile);
  await service.incarnation;
  service.findGuardian();
  service.killCoordinator();
  const killedAt = Date.now();
  say('All are accepted, and in that moment the service is killed.');

  const { attempts, groups } = await outcomeOf(addresses, stage.secret);
  const rows = groups.reduce((sum, group) => sum + group.rows, 0);
  if (rows !== data.rows.length) throw new Error(`The jobs have grouped ${rows} of ${data.rows.length} rows.`);
  draw(attempts, killedAt);
  say(`Their results have ${many(groups.length, 'group')} of ${many(rows, 'row')}, as in part 2.`);
  aside('A bar begins at the kill; its height is how many jobs ran, by the record of the');
  aside('queue. Each job pauses for 150 ms, and every eighth fails once on purpose.');
  await service.guardianLeft();
  await Promise.all(nodes.map((node) => node.leaveQueues()));
  await Promise.all(nodes.map((node) => node.stop()));
}

/** The addon of lmdb is an optional package for each system. Without it the service would wait for the queue in vain. */
async function whyNoLog(): Promise<string | undefined> {
  try {
    await import('lmdb');
    return undefined;
  } catch (error) {
    return (error instanceof Error ? error.message : String(error)).split('\n')[0];
  }
}

function workOf({ rows, group: { field } }: DataSet): jobs.Tally[] {
  const size = Math.ceil(rows.length / mostJobs);
  return Array.from({ length: Math.ceil(rows.length / size) }, (_, i) => ({
    names: rows.slice(i * size, (i + 1) * size).map((row) => textIn(row, field)),
    stumbles: i % 8 === 0,
  }));
}

/** Asks the queue, as any process can. */
async function outcomeOf(nodes: readonly string[], secret: string): Promise<{ attempts: Attempt[]; groups: Group[] }> {
  await using cluster = await connect<typeof jobs>({ id: 'onlooker', nodes, secret, minNodes: nodes.length });
  const queue = cluster.queue('work');
  // A job that changes meanwhile may be listed twice.
  const ids = new Set<string>();
  for await (const { id } of queue.list()) ids.add(id);
  const attempts: Attempt[] = [];
  const groups = new Map<string, Group>();
  for (const id of ids) {
    for (const group of (await queue.result(id, { timeout })) as Group[]) addGroup(groups, group);
    attempts.push(...((await queue.get(id))?.attempts ?? []));
  }
  return { attempts, groups: [...groups.values()] };
}

function draw(attempts: readonly Attempt[], killedAt: number): void {
  const done = attempts.filter(({ outcome }) => outcome === 'completed').map(({ endedAt = 0 }) => endedAt - killedAt);
  const last = Math.max(1, ...done);
  const on = (name: string): Attempt[] => attempts.filter(({ node }) => node === name);
  const counted = (head: string, is: Attempt['outcome']): Column<string> => ({
    head,
    of: (name) => count(on(name).filter(({ outcome }) => outcome === is).length),
    align: 'right',
  });
  const columns: Column<string>[] = [
    { head: 'node', of: (name) => name },
    { head: `0 to ${time(last * 1.1)}`, of: (name) => barOf(on(name), killedAt, last * 1.1) },
    counted('done', 'completed'),
    counted('failed, and tried again', 'failed'),
  ];
  show(table(columns, peers));
  const after = done.filter((ms) => ms > 0).length;
  say(`All were done, ${count(after)} of ${count(done.length)} after the kill; the last after ${time(last)}.`);
}

function barOf(attempts: readonly Attempt[], killedAt: number, span: number): string {
  const moments = [killedAt, ...attempts.flatMap(({ startedAt, endedAt = 0 }) => [startedAt, endedAt])];
  const samples = moments
    .sort((a, b) => a - b)
    .map((at) => ({
      ms: at - killedAt,
      running: attempts.filter(({ startedAt, endedAt = 0 }) => startedAt <= at && at < endedAt).length,
    }));
  return timeline(samples, perNode, span, barWidth);
}
