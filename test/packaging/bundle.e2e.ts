import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { root } from '../harness/root.ts';

it.each([
  ['is bundled', ['compile.mjs', 'bundle.mjs']],
  ['is only compiled', ['compile.mjs']],
])('A build that %s keeps no code of an earlier one', (_, scripts) => {
  const dir = mkdtempSync(join(tmpdir(), 'muster-bundle-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const compilerOptions = { rootDir: 'src', outDir: 'dist', declaration: true, sourceMap: true, lib: ['es5'] };
  const files = {
    'package.json': '{ "exports": "./dist/index.js" }',
    'tsconfig.build.json': JSON.stringify({ compilerOptions }),
    'src/index.ts': 'export const one = 1;',
    'dist/earlier.js': '',
    'dist/earlier.d.ts': '',
  };
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, file)), { recursive: true });
    writeFileSync(join(dir, file), text);
  }
  for (const script of scripts) execFileSync(process.execPath, [join(root, 'scripts', script)], { cwd: dir });
  expect(readdirSync(join(dir, 'dist')).toSorted()).toEqual(['index.d.ts', 'index.js', 'index.js.map']);
});
