import { cpSync, existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { installMuster } from '../harness/installed.ts';
import { Lab } from '../harness/lab.ts';
import { packedIn } from '../harness/packed.ts';
import { root } from '../harness/root.ts';
import { skipsFor } from '../harness/skips.ts';

const lab = new Lab();
const { project, outputOf } = packedIn(lab);
afterAll(() => lab.close());

const tracer = join(root, 'test/extras/node_modules/@vercel/nft');

interface Tracer {
  nodeFileTrace(files: string[], options: { base: string }): Promise<{ fileList: Set<string> }>;
}

const service = `
  import { Cluster } from 'muster';
  const jobs = process.argv[2];
  for (const start of [() => Cluster.start(jobs), () => Cluster.local({ jobs, nodes: 1, spares: 0, logs: { kind: 'memory' } })]) {
    const cluster = await start();
    const job = await cluster.queue('work').add('double', 21);
    console.log(await job.result(), ...(await cluster.jobs.addons()));
    await cluster.close();
  }`;

/** The tracer does not see this module, so only Muster can lead it to what the jobs import. */
const jobs = `
  import { queue } from 'muster/queue';
  import 'muster/engine/jobs';
  import 'muster/sql';
  export const work = queue();
  export const double = (n) => 2 * n;
  export async function addons() {
    await Promise.all(['./node_modules/muster/lib/msgpackr/index.js', '@duckdb/node-api', 'pg'].map((name) => import(name)));
    const { sharedObjects } = process.report.getReport();
    return ['msgpackr-extract', 'libduckdb'].filter((name) => sharedObjects.some((file) => file.includes(name)));
  }`;

/** Copies the packages' files that the tracer finds, without links, as Nitro does. */
async function ship(entry: string, to: string): Promise<void> {
  const { fileList } = await (createRequire(import.meta.url)(tracer) as Tracer).nodeFileTrace([entry], { base: '/' });
  for (const file of Array.from(fileList, (path) => `/${path}`)) {
    const at = file.indexOf('/node_modules/');
    if (at >= 0 && statSync(file).isFile()) cpSync(file, join(to, file.slice(at)), { dereference: true });
  }
}

it.skipIf(skipsFor(!existsSync(tracer) && '@vercel/nft is missing: node scripts/run.mjs extras.'))(
  'A service that has only the files that a tracer finds runs queued jobs, with the addons and the installed drivers',
  async () => {
    const output = join(lab.dir, 'output');
    for (const folder of [project, output]) {
      mkdirSync(folder);
      writeFileSync(join(folder, 'service.mjs'), service);
    }
    installMuster(project);
    await ship(join(project, 'service.mjs'), output);
    writeFileSync(join(output, 'jobs.mjs'), jobs);
    const said = await outputOf(process.execPath, ['service.mjs', join(output, 'jobs.mjs')], output);
    expect(said).toBe('42 msgpackr-extract libduckdb\n'.repeat(2));
    expect(existsSync(join(output, 'node_modules/muster/lib/testkit'))).toBe(false);
  },
);
