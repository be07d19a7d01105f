// Workflows and pipelines in a service with several copies.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { lacksPostgres, newDatabase, sql } from '@muster/rigs/postgres';
import type { StartOptions } from 'muster';
import { Cluster } from 'muster';
import type { Claim } from '@muster/pipeline';
import { BatchClient, BatchMeta } from '@muster/pipeline';
import { Engine, listRuns, resultOf, Run } from '@muster/workflow';
import { describe, expect, it, onTestFinished } from 'vitest';
import { changeFirstStep, ingest } from '../harness/ingest.ts';
import { patient } from '../harness/lab.ts';
import { lazyServer } from '../harness/postgres-subjects.ts';
import { Project } from '../harness/project.ts';

const jobs = new URL('../fixtures/jobs/flow-copies.mjs', import.meta.url);

async function service() {
  const url = await newDatabase(await lazyServer());
  const dir = mkdtempSync(join(tmpdir(), 'flows-'));
  const said: string[] = [];
  const say = (facts: object, message: string): void => void said.push(`${message} ${JSON.stringify(facts)}`);
  const common = { spares: 0, constants: patient, logger: { info: () => undefined, warn: say, error: say } };
  const closedAtEnd = (cluster: Cluster): Cluster => {
    onTestFinished(() => cluster.close());
    return cluster;
  };
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return {
    url,
    said,
    file: (name: string) => join(dir, name),
    start: (more: StartOptions = {}) => Cluster.start(jobs, { ...common, database: url, ...more }).then(closedAtEnd),
    local: () => Cluster.local({ ...common, jobs, nodes: 2, logs: { kind: 'postgres', url } }).then(closedAtEnd),
    pipeline: (cluster: Cluster) =>
      BatchClient.open({ catalog: cluster.actor('catalog', 'texts'), storage: { kind: 'postgres', url } }),
  };
}

/** Executes a workflow up to the middle of its step, which ends when the file is there. */
async function begin(cluster: Cluster, run: string, until: string) {
  const handle = new Engine(cluster, { run }).register('convert', { args: until }).execute();
  await new Promise((resolve) => void handle.on('line', resolve));
  return { done: handle.done };
}

const rowsIn = (claim: Claim | undefined): number => (claim === undefined ? 0 : BatchMeta.count(claim.meta));

/** How many runs and catalogs each node says that it owns, by the roll. */
async function owned(url: string): Promise<number[]> {
  const text = `select encode(record, 'escape') as entry from muster.records where log = '/copies' order by last`;
  const counts = new Map<string, number>();
  for (const { entry } of await sql<{ entry: string }>({ url }, text)) {
    const { address, keeps } = JSON.parse(entry.slice(entry.indexOf('{"'))) as { address: string; keeps?: string[] };
    if (keeps !== undefined) counts.set(address, keeps.length);
  }
  return [...counts.values()];
}

describe.skipIf(lacksPostgres())('Copies of a service', () => {
  it(
    'all see and control a workflow, which stays with its first user, even one that does no work',
    { tags: 'long' },
    async () => {
      const { start, local, said, file, url } = await service();
      const web = await start({ work: false });
      const execution = await begin(web, 'doc', file('never'));
      for (const other of [await start(), await local()]) {
        expect(await new Run(other, { run: 'doc' }).overview()).toMatchObject({ status: 'running', isHeld: true });
        expect(await listRuns(other)).toMatchObject([{ name: 'doc', status: 'running' }]);
      }
      const run = new Run(await start(), { run: 'doc' });
      const tail = run.tail();
      expect((await tail.next()).value).toMatchObject({ message: 'converting' });
      await run.cancel();
      expect(await execution.done.catch(resultOf)).toMatchObject({ status: 'cancelled' });
      for await (const { checkpoint } of tail) expect(checkpoint).toBe('convert');
      expect([(await owned(url)).filter((count) => count > 0), said]).toEqual([[2], []]);
    },
  );

  it('go on with a workflow and a pipeline when the copy that owns them closes', async () => {
    const { start, pipeline, said, file, url } = await service();
    const [a, b] = [await start(), await start()];
    await new Run(a, { run: 'doc' }).overview();
    await listRuns(a);
    const [atA, atB] = [await pipeline(a), await pipeline(b)];
    const execution = await begin(b, 'doc', file('go'));
    await expect(new Engine(a, { run: 'doc' }).execute().done).rejects.toMatchObject({ code: 'busy' });
    for (let n = 0; n < 10; n += 1) await Promise.all([atA, atB].map((client) => client.put({ text: ['row'] })));
    const claimed = atB.claim(['text'], 21, { task: 'count', least: 21 });
    expect((await owned(url)).toSorted((x, y) => x - y)).toEqual([0, 3]);

    await Promise.all([atA.close(), a.close()]);
    await atB.put({ text: ['last'] });
    expect(rowsIn(await claimed)).toBe(21);
    writeFileSync(file('go'), '');
    expect(await execution.done).toMatchObject({ status: 'completed' });
    expect([await listRuns(b), said]).toMatchObject([[{ name: 'doc', status: 'completed' }], []]);
    await atB.close();
  });

  it('say so when a key is that of another copy', async () => {
    const { start } = await service();
    const [a, b] = [await start(), await start()];
    const result = (await a.call('render', undefined, { result: 'key' })) as { key: string };
    const put = await a.put(Buffer.alloc(300_000));
    for (const { key } of [result, put]) {
      const elsewhere = /^(?!.*restarted).*another copy of this service/i;
      await expect(b.ref(key).get()).rejects.toMatchObject({ code: 'lost', message: expect.stringMatching(elsewhere) });
      await expect(b.call('length', { big: b.ref(key) })).rejects.toThrow(elsewhere);
      expect(await a.call('length', { big: a.ref(key) })).toBe(300_000);
    }
  });
});

it('A service repeats a step with changed code only if it has chosen that', { tags: 'long' }, async () => {
  const project = new Project(ingest);
  const execute = (id: string, changed?: string): string =>
    `await cluster.call('ingest', ${JSON.stringify({ id, changed })});`;
  project.write('go');
  expect((await project.run(execute('a') + execute('b'))).errors).toBe('');
  await changeFirstStep(project);
  const { errors } = await project.run(execute('a') + execute('b', 'again'));
  expect([errors, await project.read('a')]).toEqual(['', 'extract embed']);
  expect(await project.read('b')).toBe('extract embedextract embed');
});
