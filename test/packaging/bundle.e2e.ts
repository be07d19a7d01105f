import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { root } from '../harness/root.ts';

it('A build keeps no code of an earlier one', () => {
  const dir = mkdtempSync(join(tmpdir(), 'muster-bundle-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const files = {
    'package.json': '{ "exports": "./dist/index.js" }',
    'src/index.ts': 'export const one = 1;',
    'dist/index.d.ts': '',
    'dist/earlier.js': '',
    'dist/earlier.js.map': '',
  };
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, file)), { recursive: true });
    writeFileSync(join(dir, file), text);
  }
  execFileSync(process.execPath, [join(root, 'scripts/bundle.mjs')], { cwd: dir });
  expect(readdirSync(join(dir, 'dist')).toSorted()).toEqual(['index.d.ts', 'index.js', 'index.js.map']);
});
