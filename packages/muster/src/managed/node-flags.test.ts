import { expect, it } from 'vitest';
import { hasPreloads, sortFlags, wordsOf } from './node-flags.ts';

it('Jobs get the flags that load code, with their values, and none that open a debugger or run a program', () => {
  const loading = [
    '-r',
    './a.cjs',
    '--import=tsx',
    '--conditions',
    'mine',
    '--no-experimental-strip-types',
    '--enable_source_maps',
  ];
  const others = [
    '--inspect=9229',
    '--max-old-space-size=64',
    '--input-type=module',
    '-e',
    'run()',
    '--test',
    '--watch',
  ];
  expect(sortFlags([...others.slice(0, 3), ...loading, ...others.slice(3)])).toEqual({ loading, others });
  expect([hasPreloads(loading), hasPreloads(loading.slice(3))]).toEqual([true, false]);
});

it('A quoted path in NODE_OPTIONS stays one word', () => {
  expect(wordsOf(String.raw` -r "/a b/\"c.js"  --import="/d e.js" --no-warnings`)).toEqual([
    '-r',
    String.raw`"/a b/\"c.js"`,
    '--import="/d e.js"',
    '--no-warnings',
  ]);
});
