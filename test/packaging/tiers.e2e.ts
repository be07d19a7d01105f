import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { root } from '../harness/root.ts';

const outputOf = (command: string, ...words: readonly string[]): string =>
  execFileSync(command, words, { cwd: root, encoding: 'utf8' });

function filesOf(config: string): string[] {
  const words = ['node_modules/vitest/vitest.mjs', 'list', '--filesOnly', '--json', `--config=${config}`];
  return (JSON.parse(outputOf(process.execPath, ...words)) as { file: string }[]).map(({ file }) =>
    relative(root, file),
  );
}

let [short, long, all]: [string[], string[], string[]] = [[], [], []];

beforeAll(() => {
  [short, long] = [filesOf('vitest.config.ts'), filesOf('vitest.long.config.ts')];
  const listed = (...which: readonly string[]): string[] =>
    outputOf('git', 'ls-files', '--exclude-standard', ...which).split('\n');
  const deleted = listed('--deleted');
  all = listed('--cached', '--others').filter((file) => !deleted.includes(file));
});

it('Each test file is in a tier', () => {
  // kafka.long.ts runs this one, as its users do.
  const ofExample = 'examples/kafka/kafka-events.test.js';
  const tests = all.filter((file) => /\.(test|spec|e2e|long)\.[cm]?[jt]sx?$/.test(file) && file !== ofExample);
  expect(tests.filter((file) => !short.includes(file) && !long.includes(file))).toEqual([]);
  expect(tests).toEqual(expect.arrayContaining([...short, ...long]));
});

it('Each file that asks for rounds or has a long test is in the long run', () => {
  const asks = (file: string): boolean =>
    /(?<!function )\brounds\(|tags: 'long'/.test(readFileSync(join(root, file), 'utf8'));
  const asking = all.filter((file) => /\/.*\.(tsx?|mjs)$/.test(file) && asks(file));
  expect(asking.filter((file) => !long.includes(file))).toEqual([]);
  expect(asking).not.toEqual([]);
});

it('Each file that CI leaves to the night is one of the full tier', () => {
  const nightly = readFileSync(join(root, '.ci/nightly-files.txt'), 'utf8').trim().split('\n');
  expect(short).toEqual(expect.arrayContaining(nightly));
});

it('Each package has the targets by which nx checks it', () => {
  const described = all.filter((file) => /^(libs|packages|features|tools|apps)\/[^/]+\/package\.json$/.test(file));
  expect(described).not.toEqual([]);
  for (const file of described)
    expect(JSON.parse(readFileSync(join(root, file), 'utf8')), file).toMatchObject({
      nx: { targets: { types: {}, lint: {}, test: {} } },
    });
});
