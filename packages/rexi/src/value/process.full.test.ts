import { spawnSync } from 'node:child_process';
import { mkdtemp, rm, symlink } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, test } from 'vitest';

let folder: string;

/** What production is like: no code from strings, no `__proto__`, perhaps no native code. Only a process can be that. */
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'value-codec-'));
  const msgpackr = createRequire(import.meta.url).resolve('msgpackr');
  await symlink(msgpackr.slice(0, msgpackr.lastIndexOf('msgpackr')), join(folder, 'node_modules'), 'junction');
  await build({
    entryPoints: [join(import.meta.dirname, 'value-codec.ts')],
    outfile: join(folder, 'value.mjs'),
    bundle: true,
    external: ['msgpackr'],
    conditions: ['@muster/source'],
    format: 'esm',
    platform: 'node',
    target: 'es2022',
  });
});

afterAll(() => rm(folder, { recursive: true }));

const script = `
  import assert from 'node:assert/strict';
  import { setTimeout as pause } from 'node:timers/promises';
  import * as msgpackr from 'msgpackr/pack';
  import { ValueCodec } from './value.mjs';
  const codec = new ValueCodec();
  const text = '\\ufeff' + 'é語😀'.repeat(40);
  const row = (n) => ({ n, 'a b': 'x'.repeat(n), text, deep: [{ n, constructor: n }], map: new Map([[n, { n: -0 }]]) });
  const rows = Array.from({ length: 200 }, (_, n) => row(n));
  const packed = codec.packRows(rows.map((one) => codec.snapshot(one)));
  assert.deepStrictEqual(codec.unpackRows(packed, 200), rows);
  // Native code comes to who decodes much, and changes nothing.
  assert.equal(msgpackr.isNativeAccelerationEnabled, false);
  for (let bytes = 0; bytes < 4 * 1024 * 1024; bytes += packed.length) codec.unpackRows(packed, 200);
  const native = process.env.MSGPACKR_NATIVE_ACCELERATION_DISABLED === undefined;
  for (let tries = 0; native && tries < 1_000 && !msgpackr.isNativeAccelerationEnabled; tries += 1) await pause(10);
  assert.equal(msgpackr.isNativeAccelerationEnabled, native);
  assert.deepStrictEqual(codec.unpackRows(packed, 200), rows);
  assert.ok(codec.unpack(codec.pack(new TypeError('x'))) instanceof TypeError);
  assert.throws(() => codec.unpack(Buffer.of(0x10, 0xd4, 0x72, 0x40, 0x91, 0xa9, ...Buffer.from('__proto__'), 1)), { closeCode: 4004 });
  assert.throws(() => new Function('return 1'), EvalError);
  console.log('all well');
`;

test.each<[string, Record<string, string>]>([
  ['works where no code can be made from strings', {}],
  ['works without native code', { MSGPACKR_NATIVE_ACCELERATION_DISABLED: 'true' }],
])('%s', (_, env) => {
  const flags = ['--disallow-code-generation-from-strings', '--disable-proto=throw', '--input-type=module'];
  const { stdout, stderr } = spawnSync(process.execPath, [...flags, '-e', script], {
    cwd: folder,
    env: { ...process.env, ...env },
    encoding: 'utf8',
  });
  expect(stderr).toBe('');
  expect(stdout).toBe('all well\n');
});

const binaries = (size: number): string => `
  import { constants, PerformanceObserver } from 'node:perf_hooks';
  import { setImmediate as turn } from 'node:timers/promises';
  import { ValueCodec } from './value.mjs';
  const codec = new ValueCodec();
  const rows = Array.from({ length: 60_000 / ${size} }, (_, id) => codec.snapshot({ id, data: Buffer.alloc(${size}) }));
  const batch = Buffer.from(codec.packRows(rows));
  globalThis.service = Array.from({ length: 200_000 }, (_, id) => ({ id }));
  gc();
  gc();
  let full = 0;
  new PerformanceObserver((list) => {
    full += list.getEntries().filter(({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR).length;
  }).observe({ entryTypes: ['gc'] });
  for (let bytes = 0; bytes < 1e9; bytes += batch.length) {
    codec.unpackRows(batch, rows.length);
    await turn();
  }
  console.log(full);
`;

test.each([1_500, 10_000])('frees a gigabyte of binaries of %i bytes in rows with few full collections', (size) => {
  // As little room as in the heap of a service that has been idle. Without ballast, there are 20 to 40.
  const flags = ['--expose-gc', '--heap-growing-percent=10', '--max-semi-space-size=8', '--input-type=module'];
  const { stdout } = spawnSync(process.execPath, [...flags, '-e', binaries(size)], { cwd: folder, encoding: 'utf8' });
  expect(Number.parseInt(stdout, 10)).toBeLessThan(10);
});

test('keeps nothing of a large value that it has unpacked', () => {
  const code = `
    import { ValueCodec } from './value.mjs';
    const codec = new ValueCodec().large();
    const read = (bytes) => (codec.unpack(bytes), new WeakRef(bytes.buffer));
    const input = (() => read(Buffer.from(codec.pack(Buffer.alloc(17e6)))))();
    setTimeout(() => (gc(), console.log(input.deref() ? 'kept' : 'freed')));`;
  const flags = ['--expose-gc', '--input-type=module'];
  expect(spawnSync(process.execPath, [...flags, '-e', code], { cwd: folder, encoding: 'utf8' }).stdout).toBe('freed\n');
});
