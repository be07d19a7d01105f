import { ValueCodec } from '@muster/rexi';
import { expect, it } from 'vitest';
import { argsText, decoded, errorTexts, lineText } from './failure-texts.ts';

const codec = new ValueCodec();

const thrownAt = (error: Uint8Array): string | undefined => errorTexts(decoded(error), false).where;

function packed(...frames: string[]): Uint8Array {
  const error = new RangeError('too far');
  error.stack = ['RangeError: too far', ...frames.map((frame) => `    at ${frame}`)].join('\n');
  return codec.pack(error);
}

it.each([
  ['of an ES module on Windows', ['file:///C:/app/jobs.mjs:12:9'], 'C:/app/jobs.mjs:12:9'],
  [
    'of CommonJS on Windows',
    ['C:\\app\\node_modules\\a.js:1:2', 'far (C:\\app\\jobs.cjs:5:3)'],
    'C:\\app\\jobs.cjs:5:3',
  ],
  ['of an ES module', ['file:///srv/app/jobs.mjs:12:9'], '/srv/app/jobs.mjs:12:9'],
  ['of a function in a CommonJS module', ['Object.far (/srv/my app/jobs.cjs:3:1)'], '/srv/my app/jobs.cjs:3:1'],
  [
    'behind those of Node and of packages',
    [
      'node:fs:440:35',
      'parse (file:///srv/app/node_modules/zod/index.js:1:2)',
      'async far (file:///srv/app/jobs.mjs:5:3)',
    ],
    '/srv/app/jobs.mjs:5:3',
  ],
  [
    'with spaces and parentheses in its URL',
    ['run (file:///J%C3%BCrgen/app%20(1)/jobs.mjs:5:3)'],
    '/Jürgen/app (1)/jobs.mjs:5:3',
  ],
  [
    'with parentheses in its path',
    ['C:\\Program Files (x86)\\100%20\\jobs.cjs:5:3'],
    'C:\\Program Files (x86)\\100%20\\jobs.cjs:5:3',
  ],
  ['that is not there', ['node:fs:440:35'], undefined],
])('The place where a job threw is the first frame %s', (_which, frames, place) => {
  expect(thrownAt(packed(...frames))).toBe(place);
});

it('An error without a stack, and one that is no error, has no place', () => {
  expect([new Uint8Array(), codec.pack('at /a:1:1'), Uint8Array.of(0xc1, 0xff)].map(thrownAt)).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
});

it('An error that was made to be slow is searched within milliseconds of processor time', () => {
  const error = packed(...Array.from({ length: 1_000 }, () => '(/:1'.repeat(120)));
  // The quickest of several, since the garbage collector may run in any of them.
  const times = Array.from({ length: 10 }, () => {
    const since = process.cpuUsage();
    expect(thrownAt(error)).toBeUndefined();
    return process.cpuUsage(since).user / 1_000;
  });
  expect(Math.min(...times)).toBeLessThan(50);
});

it('Huge errors, lines and arguments become short texts that still have the frames', () => {
  const huge = '😀'.repeat(20_000);
  const error = new AggregateError(
    Array.from({ length: 50 }, () => new Error(huge)),
    huge,
  );
  const texts = [
    errorTexts(error, true),
    lineText(codec.pack({ message: huge, fields: { huge } })),
    argsText(codec.pack(huge)),
  ];
  expect(codec.pack(texts).length).toBeLessThan(20_000);
  expect(texts[0]).toMatchObject({ where: expect.stringContaining('failure-texts.test.ts'), causes: { length: 5 } });
});

it('A cause that is no error is a value of the job, and shown only where those are', () => {
  const error = new Error('refused', { cause: { password: 'hunter2' } });
  expect(errorTexts(error, false).causes).toEqual(['a value that is no error']);
  expect(errorTexts(error, true).causes).toEqual(["{ password: 'hunter2' }"]);
});

it("A stack is shown without Muster's own frames", () => {
  const error = decoded(
    packed('/app/jobs.mjs:1:2', 'run (/app/node_modules/muster/lib/a.js:1:2)', '/app/node_modules/pg/a.js:1:2'),
  );
  expect(errorTexts(error, false).stack).toBe(
    'RangeError: too far\n    at /app/jobs.mjs:1:2\n    at /app/node_modules/pg/a.js:1:2',
  );
});
