import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { withPlaces } from './places.ts';

const head =
  "import path, { join } from 'node:path'; import { fileURLToPath } from 'url'; import { createRequire } from 'module';";

/** The files that code in `src/jobs.ts` has shipped, within its project. */
function shippedBy(code: string): string[] {
  const project = mkdtempSync(join(tmpdir(), 'muster-places-'));
  onTestFinished(() => rmSync(project, { recursive: true }));
  mkdirSync(join(project, 'src/fonts'), { recursive: true });
  for (const file of ['src/jobs.ts', 'src/fonts/a.ttf']) writeFileSync(join(project, file), '');
  const text = head + code.replace('ABSOLUTE', JSON.stringify(join(project, 'src')));
  const { files = [] } = withPlaces(join(project, 'src/jobs.ts'), text, project) ?? {};
  return [...new Set(files)].map((file) => file.slice(project.length + 1).replaceAll('\\', '/'));
}

it.each([
  "new URL('fonts/a.ttf', import.meta.url)",
  "const fonts = new URL('./fonts/', import.meta.url); new URL('a.ttf', fonts)",
  "join(__dirname, 'fonts', 'a.ttf')",
  "const __dirname = path.dirname(fileURLToPath(import.meta.url)); path.resolve(__dirname, '../src/fonts/a.ttf')",
  'const { dirname } = import.meta; `${dirname}/fonts/a.ttf`',
  "import.meta.dirname + '/fonts/a.ttf'",
  "import.meta.resolve('./fonts/a.ttf')",
  "createRequire(import.meta.url)('./fonts/a.ttf')",
])('ships the file that %j names', (code) => {
  expect(shippedBy(code)).toEqual(['src/fonts/a.ttf']);
});

it.each([
  "new URL('fonts/', import.meta.url)",
  "new URL('fonts/b.ttf', import.meta.url)",
  'fileURLToPath(import.meta.url)',
  "// new URL('fonts/a.ttf', import.meta.url)",
  "(__dirname) => join(__dirname, 'fonts/a.ttf')",
  "import.meta.url; join(ABSOLUTE, 'fonts/a.ttf')",
])('ships nothing for %j', (code) => {
  expect(shippedBy(code)).toEqual([]);
});

it('rewrites only the uses of the global __dirname', () => {
  const code =
    'declare const __dirname: string; a.__dirname = { __dirname: 1, b: { __dirname } }; (__dirname) => __dirname;';
  expect(withPlaces('/app/jobs.ts', code, '/app')?.code).toBe(
    code.replace('{ __dirname }', '{ __dirname: __musterPlaces.meta("jobs.ts").dirname }'),
  );
});
