import { lacksPostgres, startPostgres } from '@muster/rigs/postgres';
import { execFile } from 'node:child_process';
import { cpSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
// @ts-expect-error -- plain JavaScript, which npm runs on a machine that has nothing else yet
import { copyPackage } from '../../scripts/build/manifest.mjs';
import { spawnNode } from '../harness/child.ts';
import { expectJestToPass } from '../harness/jest.ts';
import { Lab } from '../harness/lab.ts';
import { forRegistry } from '../harness/registry.ts';
import { root } from '../harness/root.ts';
import { until } from '../harness/wait.ts';

interface Span {
  readonly name: string;
  readonly trace: string;
  readonly id: string;
  readonly parent?: string;
}

const lab = new Lab();
const project = join(lab.dir, 'project');
const spansFile = join(project, 'spans');
let postgres: Awaited<ReturnType<typeof startPostgres>>;
const variables = (): NodeJS.ProcessEnv => ({
  DATABASE_URL: postgres.url,
  PROJECT: project,
  // Compilers would leave their code in the temporary directory.
  NODE_DISABLE_COMPILE_CACHE: '1',
  DISABLE_V8_COMPILE_CACHE: '1',
});

const run = (command: string, ...words: string[]): Promise<{ stdout: string }> =>
  promisify(execFile)(command, words, { cwd: project, env: { ...process.env, ...forRegistry } });

async function install(): Promise<void> {
  const fixture = (from: string, to: string): void =>
    cpSync(join(root, 'test/fixtures', from), join(project, to), { recursive: true });
  fixture('nest', '.');
  fixture('cluster/tracer.cjs', 'tracer.cjs');
  fixture('jest/jobs.cjs', 'jobs.cjs');
  fixture('jest/cases.cjs', 'service.test.js');
  renameSync(join(project, 'src/cases.ts'), join(project, 'src/app.spec.ts'));
  const { stdout } = await run(
    'npm',
    'pack',
    '--ignore-scripts',
    '--silent',
    copyPackage(join(lab.dir, 'package')) as string,
  );
  await run('npm', 'install', '--prefer-offline', '--no-audit', '--no-fund', '--ignore-scripts', `./${stdout.trim()}`);
}
afterAll(() => lab.close());

/** The names of the spans from the route down to the query. Empty until all of them have ended. */
function wayToQuery(): string[] {
  const spans = readFileSync(spansFile, 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Span);
  const way = spans.filter(({ name }) => name.startsWith('pg.query'));
  // Grows during the loop.
  for (const { parent, trace } of way) way.push(...spans.filter((span) => span.id === parent && span.trace === trace));
  return way.at(-1)?.parent === undefined ? way.map(({ name }) => name).toReversed() : [];
}

describe.skipIf(lacksPostgres())('A NestJS project with the packed package', { timeout: 600_000 }, () => {
  beforeAll(async () => {
    await install();
    postgres = await startPostgres();
    return () => postgres.stop();
  }, 1_800_000);

  it.each([
    ['29', join(project, 'node_modules/jest/bin/jest.js')],
    ['30', join(root, 'test/extras/node_modules/jest/bin/jest.js')],
  ])('passes its tests with Jest %s and ts-jest', async (_, jest) => {
    expect(await expectJestToPass(lab, jest, project, variables())).toContain('12 passed, 12 total');
  });

  it.each([
    ['ts-node', ['--require', 'ts-node/register/transpile-only', 'src/main.ts']],
    ['tsc', ['dist/main.js']],
  ])('gives one trace from the route to the query of the job, compiled by %s', async (compiler, words) => {
    if (compiler === 'tsc') await run(process.execPath, 'node_modules/typescript/bin/tsc');
    writeFileSync(spansFile, '');
    const service = spawnNode(['--require', './tracer.cjs', ...words], {
      cwd: project,
      env: { ...lab.env, ...variables() },
    });
    onTestFinished(async () => void (service.signal('SIGTERM'), await service.ended));
    await until('the service listens', () => service.output.includes('\n') || service.errors !== '', 300_000);
    expect(service.errors).toBe('');
    const answer = await fetch(`${service.output.trim()}/double/21`);
    expect(await answer.json()).toEqual({ doubled: 42 });
    await until('the spans have ended', () => wayToQuery().length > 0);
    expect(wayToQuery()).toEqual(['GET', 'double', 'double', expect.stringMatching(/^pg\.query/)]);
  });
});
