import { expect, it } from 'vitest';
import { hasPreloads, permissiveFlags, sortFlags, wordsOf } from './node-flags.ts';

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

it('Jobs get the flags that only allow more, and no heap or stack below the default', () => {
  const more = ['--expose-gc', '--experimental-vm-modules', '--max-old-space-size=2049', '--stack-size=4000'];
  const others = ['--max-old-space-size=64', '--experimental-permission', '--expose-internals', '--frozen-intrinsics'];
  expect(permissiveFlags([...others, ...more], () => 2_048)).toEqual(more);
  expect(
    permissiveFlags(['--max-old-space-size=4096', '--max_old_space_size=2000', '--stack-size=500'], () => 2_048),
  ).toEqual([]);
  expect(permissiveFlags(['--expose_gc'], () => expect.unreachable())).toEqual(['--expose-gc']);
});

it('Jobs inherit no more heap than fits their container, and no more stack than their process has', () => {
  const flags = ['--max-old-space-size=4096', '--stack-size=65500'];
  expect(permissiveFlags(flags, () => 259, 256)).toEqual(['--stack-size=7000']);
  expect(permissiveFlags(flags, () => 2_048, 3_000)).toContain('--max-old-space-size=3000');
});
