import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { loadEnvFiles, splitOptions } from './environment.ts';

const names = ['MUSTER_TEST_A', 'MUSTER_TEST_B', 'MUSTER_TEST_C'];
const folder = mkdtempSync(join(tmpdir(), 'muster-variables-'));
afterEach(() => {
  for (const name of names) delete process.env[name];
  rmSync(folder, { recursive: true, force: true });
});

it('A later file of variables replaces those of an earlier one, but none replaces variables that are already set', () => {
  const [first, second] = [join(folder, 'first'), join(folder, 'second')];
  writeFileSync(first, 'MUSTER_TEST_A=1\nMUSTER_TEST_B=1\nMUSTER_TEST_C="of a file"\n');
  writeFileSync(second, '# a comment\nMUSTER_TEST_B=2\n');
  process.env['MUSTER_TEST_C'] = 'set before';
  loadEnvFiles([first, second]);
  expect(names.map((name) => process.env[name])).toEqual(['1', '2', 'set before']);
  expect(() => loadEnvFiles([join(folder, 'none')])).toThrow('cannot be read: ENOENT');
});

it.each([
  ['--import ./a.mjs  --stack-size=900', ['--import', './a.mjs', '--stack-size=900']],
  ['--require "./my tracer.cjs"', ['--require', './my tracer.cjs']],
  [String.raw`--title=a\ \"b\"\\`, ['--title=a "b"\\']],
  ['', []],
])('Node options are split at spaces outside quotes: %s', (text, options) => {
  expect(splitOptions(text)).toEqual(options);
});
