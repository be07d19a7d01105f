import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { root } from '../harness/root.ts';

it.each([
  ['is bundled', 'bundle.mjs', ['index.d.ts']],
  ['is only compiled', 'prune.mjs', ['index.d.ts', 'index.js', 'index.js.map', 'earlier.d.ts']],
])('A build that %s keeps no code of an earlier one', (_, script, compiled) => {
  const dir = mkdtempSync(join(tmpdir(), 'muster-bundle-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const files = {
    'package.json': '{ "exports": "./dist/index.js" }',
    'src/index.ts': 'export const one = 1;',
    'dist/earlier.js': '',
    'dist/earlier.js.map': '',
    ...Object.fromEntries(compiled.map((file) => [`dist/${file}`, ''])),
  };
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, file)), { recursive: true });
    writeFileSync(join(dir, file), text);
  }
  execFileSync(process.execPath, [join(root, 'scripts', script)], { cwd: dir });
  expect(readdirSync(join(dir, 'dist')).toSorted()).toEqual(['index.d.ts', 'index.js', 'index.js.map']);
});
