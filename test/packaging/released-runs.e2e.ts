import { appendFileSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Coordinator from '@muster/coordinator';
import type * as Engines from '@muster/workflow';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { codeAndText } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { lacksRelease, releasedPackages } from '../harness/released-build.ts';
import { root } from '../harness/root.ts';

const release = 'b9d60ac';

const source = `
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { checkpoint } from '@muster/engine/jobs';
export { runs } from '@muster/engine/jobs';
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
  const [jobs, file, link] = ['jobs.mjs', 'database', 'node_modules/@muster'].map((name) => join(lab.dir, name)) as [
    string,
    string,
    string,
  ];

  const own = join(root, 'packages');
  let old: string;
  beforeAll(async () => {
    old = await releasedPackages(release, ['metrics', 'rexi', 'store', 'log', 'worker', 'coordinator', 'engine']);
    writeFileSync(jobs, source);
  });

  async function startNode(packages: string, folder: string) {
    mkdirSync(join(lab.dir, 'node_modules'), { recursive: true });
    rmSync(link, { force: true });
    symlinkSync(packages, link);
    const command = join(packages, 'worker/dist/bin/muster-worker.js');
    return lab.node('a', { jobs, command, dataDir: join(lab.dir, folder) });
  }

  /** A service of a build. `execute` executes the run with a new engine, and tells what document and resource have then. */
  async function serviceOf(packages: string, address: string) {
    const load = (name: string): Promise<unknown> => import(pathToFileURL(join(packages, name, 'dist/index.js')).href);
    const { connect } = (await load('coordinator')) as typeof Coordinator;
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

  it('a run with a resource that it has begun continues, repeats nothing, and goes back', async () => {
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
  });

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
