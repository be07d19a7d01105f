import { appendFileSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Coordinator from '@muster/coordinator';
import type * as Engines from '@muster/engine';
import { afterAll, describe, expect, it } from 'vitest';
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

describe.skipIf(lacksRelease(release))(`A run with a resource that ${release} has begun`, () => {
  const lab = new Lab({ spares: 0, timeouts: 'real' });
  afterAll(() => lab.close());
  const [jobs, file, link] = ['jobs.mjs', 'database', 'node_modules/@muster'].map((name) => join(lab.dir, name)) as [
    string,
    string,
    string,
  ];

  async function startNode(packages: string) {
    mkdirSync(join(lab.dir, 'node_modules'), { recursive: true });
    rmSync(link, { force: true });
    symlinkSync(packages, link);
    const command = join(packages, 'worker/dist/bin/muster-worker.js');
    return lab.node('a', { jobs, command, dataDir: join(lab.dir, 'data') });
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

  it('continues with either service on either node, repeats nothing, and goes back', async () => {
    const names = ['metrics', 'rexi', 'store', 'log', 'worker', 'coordinator', 'engine'];
    const [old, own] = [await releasedPackages(release, names), join(root, 'packages')];
    writeFileSync(jobs, source);
    writeFileSync(file, '');
    const first = await startNode(old);
    {
      await using service = await serviceOf(old, first.address);
      expect(await service.execute({ pauseBefore: 'c' })).toEqual(['ab', 'ab']);
      expect(await service.execute({ from: 'b', pauseBefore: 'c' })).toEqual(['ab', 'ab']);
    }
    appendFileSync(file, '1');
    {
      await using service = await serviceOf(own, first.address);
      expect(await service.execute({ pauseBefore: 'd' })).toEqual(['abc', 'ab1c']);
      expect(await service.execute({ backTo: 'c' })).toEqual(['ab', 'ab1']);
    }
    first.signal('SIGKILL');
    await first.ended;

    const { address } = await startNode(own);
    await using before = await serviceOf(old, address);
    await using now = await serviceOf(own, address);
    expect(await before.execute({ pauseBefore: 'c' })).toEqual(['ab', 'ab1']);
    expect(await now.execute({})).toEqual(['abcd', 'ab1cd']);
    await expect(before.execute({ backTo: 'd' })).rejects.toThrow('upgrade the process that executes it');
    expect(await now.execute({ backTo: 'b' })).toEqual(['a', 'a']);
  });
});
