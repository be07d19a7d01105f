import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { JobContext } from '@muster/worker/jobs';
import { afterAll, describe, expect, it } from 'vitest';
import { SandboxedDuckDb } from './sandboxed-duckdb.ts';

const root = mkdtempSync(join(tmpdir(), 'reader-'));
const tmpDir = join(root, 'executor', 'job');
const declared = join(root, 'declared.csv');
const other = join(root, 'other.csv');
mkdirSync(tmpDir, { recursive: true });
for (const path of [declared, other]) writeFileSync(path, 'n\n1\n');

const ctx = { tmpDir, local: (_: string, load: () => unknown) => load() } as unknown as JobContext;
const { engine } = await SandboxedDuckDb.of(ctx, 'tables', { settings: {}, paths: [declared], isParallel: true });

afterAll(() => {
  engine.close();
  rmSync(root, { recursive: true });
});

// The guard refuses all of these first. The seal is for whatever it might miss.
describe('The DuckDB of a statement that runs in one executor', () => {
  it('reads the files of the declared tables', async () => {
    using session = await engine.connect();
    expect(await session.rows(`FROM '${declared}'`)).toEqual([{ n: 1n }]);
  });

  it.each([
    ['read a file beside them', `FROM read_csv('${other}')`],
    ['leave its own folder', `FROM read_text('${tmpDir}/../../other.csv')`],
    ['list their folder', `FROM glob('${root}/*')`],
    ['write a file', `COPY (SELECT 1) TO '${root}/new.csv'`],
    ['attach a database', `ATTACH '${root}/new.duckdb'`],
    ['lift the seal', `SET allowed_directories = ['${root}']`],
  ])('cannot %s', async (_, text) => {
    using session = await engine.connect();
    await expect(session.run(text)).rejects.toThrow(/Permission Error|configuration has been locked/);
  });
});
