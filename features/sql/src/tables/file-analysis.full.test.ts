import { mkdtempSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as api from '@duckdb/node-api';
import { afterAll, expect, it } from 'vitest';
import { Session } from './engine.ts';
import { analyse, analyseAlike, type Analyser, type Analysis } from './file-analysis.ts';
import type { LocalFile } from './file-ends.ts';
import type { ReaderOptions } from './file-options.ts';

const instance = await api.DuckDBInstance.create(':memory:', { threads: '1' });
const session = new Session(api, await instance.connect());
const tmpDir = mkdtempSync(join(tmpdir(), 'file-analysis-'));

afterAll(() => {
  session.handle.closeSync();
  instance.closeSync();
  rmSync(tmpDir, { recursive: true });
});

function analyserFor(given: ReaderOptions = {}): Analyser {
  return { session, kind: 'csv', given, table: 'sales', hasFormat: false, tmpDir, shapes: new Map() };
}

/** Every second file has just been written. */
function filesWith(bodies: readonly string[]): LocalFile[] {
  const folder = mkdtempSync(join(tmpDir, 'sales-'));
  return bodies.map((body, at) => {
    const path = join(folder, `${at}.csv`);
    writeFileSync(path, `id,amount,day\n${body}`);
    if (at % 2 === 0) utimesSync(path, 1, 1);
    const { ino, size, mtimeMs, ctimeMs } = statSync(path);
    return { name: `${at}.csv`, path, kind: 'csv', isCandidate: false, ino, size, mtimeMs, ctimeMs };
  });
}

const usual = '1,2,2025-01-31\n';
const varied = [
  usual,
  '007,2.5,01/02/2025\n8,3,13/02/2025\n',
  '9,"1,200",n/a\n10,,\n,,\n',
  '',
  '11,"two\nlines",Größe\n12,"a ""quote""",\\N\n',
  '13, ,2025-02-01 10:00:00\n',
  usual.repeat(500),
];

it.each([{}, { types: { id: 'VARCHAR' } }, { nullstr: 'n/a' }])(
  'Short files that are analysed together show what each shows alone, with the options %j',
  async (given) => {
    const files = filesWith(varied);
    const together = await analyseAlike(analyserFor(given), files, new Map());
    const analyser = analyserFor(given);
    for (const file of files) {
      const { whole, stamp } = (await analyse(analyser, file)) as Analysis;
      const { isOpaque: _, ...shown } = whole;
      expect(together.get(file.path)).toMatchObject({ stamp, whole: shown });
    }
  },
);

it('A file with many rows, or an unfinished one, is left for a look of its own', async () => {
  const files = filesWith([usual, usual, usual.repeat(600), '1,2,2025-0', '1,"open\n']);
  const together = await analyseAlike(analyserFor(), files, new Map());
  expect(files.map(({ path }) => together.has(path))).toEqual([true, true, false, false, false]);
});

it('A faulty file is left too, so that the error can name its line', async () => {
  const files = filesWith([usual, usual, `${usual}1,2,3,4\n`]);
  expect((await analyseAlike(analyserFor(), files, new Map())).has(files[2]?.path as string)).toBe(false);
});
