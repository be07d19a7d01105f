import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { Random } from '../../simulation/random.ts';
import { storyOf } from '../batch/run-batch.ts';
import { chaosLab } from '../lab/chaos-lab.ts';
import { now } from '../process/child.ts';
import { ForeignLoad } from '../process/foreign-load.ts';
import { LateError } from '../process/wait.ts';
import { Proxy } from '../proxy/proxy.ts';
import { broken, type Broken } from '../runs/judge.ts';
import { endRun, sentence, type RunRequest } from '../runs/run.ts';
import type { RunReport } from '../runs/run-report.ts';
import type { QueueRow, QueueStrike } from '../runs/scenario.ts';
import { Copies } from './copies.ts';
import { Database } from './database.ts';
import { strike, type Scene } from './strikes.ts';
import { QueueWorkload } from './queue-workload.ts';

const constants = { lease: 3_000, heartbeat: 500, drain: 6_000 };

/** Injects each kind of fault around a queue once while jobs pass through it, and checks the notes of the jobs. */
export async function runQueue(order: RunRequest, row: QueueRow): Promise<RunReport> {
  const dir = mkdtempSync(join(tmpdir(), 'muster-queue-'));
  const given = order.queue?.postgres;
  const database = row.log === 'postgres' && given === undefined ? new Database() : undefined;
  const length = row.log === 'postgres' ? (row.copies ?? 1) : 0;
  const proxies = await Promise.all(Array.from({ length }, () => Proxy.open({ seed: order.seed })));
  const [proxy] = proxies;
  const remove = (): void => {
    rmSync(dir, { recursive: true, force: true });
    database?.remove();
  };
  // The command exits at a signal, without waiting for its runs.
  process.once('exit', remove);
  try {
    // A database of the user may have the queues of earlier runs.
    const queue = `chaos_${randomBytes(4).toString('hex')}`;
    const [jobs, logs] = [join(dir, 'jobs.mjs'), join(dir, 'logs.json')];
    writeFileSync(jobs, moduleOf(order, row, queue));
    const server = given ?? (await database?.create());
    const useProxy = (through: Proxy): void => {
      const url = new URL(server ?? '');
      [through.host, through.target] = [url.hostname.replaceAll(/[[\]]/g, ''), Number(url.port || 5_432)];
      url.host = through.authority;
      writeFileSync(logs, JSON.stringify({ kind: 'postgres', url }), { mode: 0o600 });
    };
    if (proxy !== undefined) useProxy(proxy);
    const copies = row.copies === undefined ? undefined : new Copies(proxies, useProxy);
    const args = [
      '--spares',
      '1',
      '--executors',
      '8',
      '--no-polling',
      ...(proxy === undefined ? [] : ['--logs', logs]),
      ...(copies === undefined ? [] : ['--peers', 'none']),
    ];
    const env = order.queue?.own === undefined ? {} : process.env;
    const nodes = copies === undefined ? 3 : 0;
    const lab = await chaosLab({ nodes, jobs, args, env, constants, coordinator: false, seed: order.seed });
    const random = new Random(`${order.scenario.name}/${order.seed}`);
    const workload = new QueueWorkload(lab, random.fork('services'), { queue, own: order.queue?.own });
    const strikes = row.strikes.filter((what) => given === undefined || !/^(?:kill|stop) database/.test(what));
    return await run(order, random.shuffled(strikes), { lab, workload, random, queue, database, proxy, copies });
  } finally {
    await Promise.all(proxies.map((each) => each.close()));
    await database?.stop();
    process.off('exit', remove);
    remove();
  }
}

function moduleOf({ queue: { own } = {}, isPlanted }: RunRequest, { planted }: QueueRow, queue: string): string {
  const jobs = JSON.stringify(own === undefined ? new URL('./jobs.js', import.meta.url) : pathToFileURL(own.module));
  const names = (own === undefined ? ['shared', 'exclusive'] : [own.job]).map((name) => JSON.stringify(name));
  return [
    `import { queueOf, recorded } from ${JSON.stringify(new URL('./recorded.js', import.meta.url))};`,
    `import * as jobs from ${jobs};`,
    `export * from ${jobs};`,
    `export const ${queue} = queueOf(${isPlanted === true ? JSON.stringify(planted) : ''});`,
    ...names.map((name, at) => `const job${at} = recorded(jobs[${name}], '${queue}'); export { job${at} as ${name} };`),
  ].join('\n');
}

async function run(order: RunRequest, strikes: readonly QueueStrike[], scene: Scene): Promise<RunReport> {
  const { scenario, seed, queue: { own, count = own === undefined ? 2_000 : 100, say } = {} } = order;
  const { lab, workload, copies } = scene;
  const { ledger } = workload;
  const began = now();
  const tell = (text: string): void => say?.(`    ${scenario.name}, ${Math.round((now() - began) / 1_000)} s: ${text}`);
  const foreignLoad = new ForeignLoad(lab.temporary);
  const violations: Broken[] = [];
  const fired: QueueStrike[] = [];
  try {
    if (copies === undefined) while (workload.services.length < 2) workload.startService();
    else for (const id of copies.proxies.keys()) await copies.start(id, scene);
    for (const what of strikes) {
      // The fault comes in the middle of its share of the jobs, and after the queue has worked again.
      const [share, { attempts }] = [count / strikes.length, ledger];
      await workload.until('jobs begin', () => ledger.attempts >= attempts + 10);
      await pause(scene.random.between(1_000, 3_000));
      const goal = (workload.goal = Math.ceil((fired.length + 1) * share));
      await workload.until(`the fault "${what}"`, () => ledger.accepted.size >= goal - share / 2);
      tell(`${ledger.accepted.size} jobs accepted, ${ledger.attempts} attempts; ${what}`);
      await strike(what, scene);
      fired.push(what);
    }
    const { attempts } = ledger;
    await workload.until('all jobs are accepted', () => ledger.accepted.size >= count && ledger.attempts > attempts);
    const states = await workload.audit();
    const counts = [...new Set(states)].map((state) => `${states.filter((one) => one === state).length} ${state}`);
    tell(`${states.length} jobs accepted, ${ledger.attempts} attempts: ${counts.join(', ')}`);
    if (!states.includes('completed')) violations.push(broken('No job has completed; check --job and --args.'));
  } catch (error) {
    violations.push({ what: sentence(error), late: error instanceof LateError });
  }
  violations.unshift(...[...ledger.broken].slice(0, 10).map(broken));
  await workload.close();
  const story = storyOf(lab, { services: [] }, began);
  return endRun({ scenario, seed, lab, foreignLoad, began, violations, story, fired });
}
