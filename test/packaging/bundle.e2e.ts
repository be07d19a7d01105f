import { testFolder } from '@muster/rigs/cleanup';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { root } from '../harness/root.ts';

/** Bundles a small package that was built before. @returns the files in its dist */
function bundle(...words: readonly string[]): string[] {
  const dir = testFolder('muster (bundle) ');
  const files = {
    'package.json': '{ "name": "small", "exports": "./dist/index.js" }',
    'src/index.ts': 'export const one = 1;',
    'dist/earlier.js': '',
    'dist/earlier.d.ts': '',
  };
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, file)), { recursive: true });
    writeFileSync(join(dir, file), text);
  }
  execFileSync(process.execPath, [join(root, 'scripts/bundle.mjs'), ...words], { cwd: dir, stdio: 'pipe' });
  return readdirSync(join(dir, 'dist')).toSorted();
}

it('A build keeps neither the code nor the declarations of an earlier one', () => {
  expect(bundle()).toEqual(['index.js', 'index.js.map']);
});

it.each(['moved', '--flat=moved', '--together=index,moved'])('A build refuses the unknown module in "%s"', (word) => {
  expect(() => bundle(word)).toThrow('there is no src/moved.ts');
});
