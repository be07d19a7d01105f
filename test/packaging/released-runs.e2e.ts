import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Muster from 'muster';
import type * as Engines from '@muster/workflow';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { codeAndText } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { lacksRelease, releasedPackages } from '../harness/released-build.ts';
import { root } from '../harness/root.ts';

const release = 'b9d60ac';

/** The files of a build that this test loads. */
type Files = Readonly<Record<'worker' | 'coordinator' | 'engine' | 'jobs', string>>;

const sourceFor = (entry: string): string => `
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { checkpoint } from '${entry}';
export { runs } from '${entry}';
export const keep = checkpoint(({ file }) => readFileSync(file, 'utf8'));
export const restore = checkpoint(({ file, token }) => writeFileSync(file, token));
export const migrate = checkpoint(async ({ file, name }, ctx) => {
  appendFileSync(file, name);
  ctx.document.set(await ctx.document.ensure('/steps/' + name), { name });
});
`;

describe.skipIf(lacksRelease(release))('With a real build of 0.2,', () => {
  const lab = new Lab({ spares: 0, timeouts: 'real' });
  afterAll(() => lab.close());
  const jobs = join(lab.dir, 'jobs.mjs');
  const file = join(lab.dir, 'database');

  const own: Files = {
    worker: join(root, 'lib/muster/node/bin/muster-worker.js'),
    coordinator: join(root, 'lib/muster/index.js'),
    engine: join(root, 'lib/workflow/public.js'),
    jobs: join(root, 'lib/workflow/jobs.js'),
  };
  let old: Files;
  beforeAll(async () => {
    const names = ['metrics', 'rexi', 'store', 'log', 'worker', 'coordinator', 'engine'];
    const packages = await releasedPackages(release, names);
    old = {
      worker: join(packages, 'worker/dist/bin/muster-worker.js'),
      coordinator: join(packages, 'coordinator/dist/index.js'),
      engine: join(packages, 'engine/dist/index.js'),
      jobs: join(packages, 'engine/dist/jobs.js'),
    };
  });

  async function startNode(build: Files, folder: string) {
    writeFileSync(jobs, sourceFor(pathToFileURL(build.jobs).href));
    return lab.node('a', { jobs, command: build.worker, dataDir: join(lab.dir, folder) });
  }

  /** A service of a build. `execute` executes the run with a new engine, and tells what document and resource have then. */
  async function serviceOf(build: Files, address: string) {
    const load = (name: keyof Files): Promise<unknown> => import(pathToFileURL(build[name]).href);
    const { connect } = (await load('coordinator')) as typeof Muster;
    const { Engine } = (await load('engine')) as typeof Engines;
    const cluster = await connect(lab.options([address], { constants: { connect: 30_000 } }));
    const execute = async (options: Engines.ExecuteOptions): Promise<string[]> => {
      const engine = new Engine(cluster, { run: 'schema' });
      engine.resource('database', { snapshot: 'keep', restore: 'restore', args: { file } });
      for (const name of 'abcd')
        engine.register(name, { job: 'migrate', args: { file, name }, resources: ['database'] });
      await engine.execute(options).done;
      return [(await engine.document.values('/steps/*.name')).join(''), readFileSync(file, 'utf8')];
    };
    return { execute, [Symbol.asyncDispose]: () => cluster.close() };
  }

  it(
    'a run with a resource that it has begun continues, repeats nothing, and goes back',
    { tags: 'long' },
    async () => {
      writeFileSync(file, '');
      const first = await startNode(old, 'run');
      {
        await using service = await serviceOf(old, first.address);
        expect(await service.execute({ pauseBefore: 'c' })).toEqual(['ab', 'ab']);
        expect(await service.execute({ from: 'b', pauseBefore: 'c' })).toEqual(['ab', 'ab']);
      }
      first.signal('SIGKILL');
      await first.ended;
      appendFileSync(file, '1');

      await using now = await serviceOf(own, (await startNode(own, 'run')).address);
      expect(await now.execute({ pauseBefore: 'd' })).toEqual(['abc', 'ab1c']);
      expect(await now.execute({ backTo: 'c' })).toEqual(['ab', 'ab1']);
      expect(await now.execute({})).toEqual(['abcd', 'ab1cd']);
      expect(await now.execute({ backTo: 'b' })).toEqual(['a', 'a']);
    },
  );

  const advice = /runs Muster 0\.2\.0, and Muster \S+ works only with 0\.6 and later\. Upgrade all nodes and services/;
  const refusal = { code: 'version_mismatch', message: expect.stringMatching(advice) as string };

  it('its node is refused by a service and by a command of this build', async () => {
    const { address } = await startNode(old, 'old');
    await expect(serviceOf(own, address)).rejects.toMatchObject(refusal);
    expect(await codeAndText('nodes', '--nodes', address, '--secret', lab.secretFile)).toMatch(advice);
  });

  it('its service is refused by a node of this build', async () => {
    const { address } = await startNode(own, 'own');
    await expect(serviceOf(old, address)).rejects.toMatchObject(refusal);
  });
});
