import { mkdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, relative, resolve } from 'node:path';
import type { UserConsoleLog } from 'vitest';
import type { Reporter, TestCase, TestModule, Vitest } from 'vitest/node';
import { root } from './root.ts';
import { skips, whyNotHere } from './skips.ts';

/** Says at the end of a run what took its time, and what was skipped. Where `CI` is set, a skip that is not listed fails the run. */
export class Report implements Reporter {
  readonly #reasons: Set<string> = new Set();
  readonly #timesFile: string;
  #isFiltered = false;

  constructor(timesFile = 'node_modules/.cache/test-times.txt') {
    this.#timesFile = timesFile;
  }

  onInit({ config }: Vitest): void {
    // What a filter leaves out counts as skipped.
    this.#isFiltered = config.testNamePattern !== undefined;
  }

  onUserConsoleLog({ content }: UserConsoleLog): void {
    for (const [, reason = ''] of content.matchAll(/^(.+) Tests that need it are skipped\.$/gm))
      this.#reasons.add(reason);
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    tellTimes(modules, this.#timesFile);
    const forgiven = modules.flatMap(forgivenTests);
    if (forgiven.length > 0)
      fail(`These tests may fail unnoticed, so take away retry or fails:\n${indented(forgiven)}`);
    if (this.#isFiltered) {
      const hasRun = modules.some(({ children }) => [...children.allTests()].some((test) => test.diagnostic()));
      if (!hasRun) fail('No test has run: none fits the filter, or all that do are skipped.');
      if (process.env['CI'] && this.#reasons.size > 0)
        fail(`CI is set, so nothing may be missing:\n${indented([...this.#reasons])}`);
      return;
    }
    const unlisted = modules.flatMap(unlistedSkips);
    if (unlisted.length > 0) console.log(`Skipped:\n${indented(unlisted)}`);
    if (this.#reasons.size > 0) console.log(`To run everything:\n${indented([...this.#reasons].toSorted())}`);
    if (process.env['CI'] && unlisted.length + this.#reasons.size > 0)
      fail('CI is set, so only the tests in test/harness/skips.ts may be skipped.');
  }
}

function fail(why: string): void {
  console.error(why);
  process.exitCode = 1;
}

function forgivenTests(module: TestModule): string[] {
  const tests = [...module.children.allTests()].filter(({ options }) => options.fails || options.retry);
  return tests.map(({ fullName }) => `${relative(root, module.moduleId)}: ${fullName}`);
}

const indented = (lines: readonly string[]): string => lines.map((line) => `  ${line}\n`).join('');

const isLeftToLongTier = ({ tags, project }: TestCase): boolean =>
  project.config.tags.some(({ name, skip }) => skip && tags.includes(name));

/** A line about the file, if it has skipped tests that are not listed. */
function unlistedSkips(module: TestModule): string[] {
  const file = relative(root, module.moduleId);
  const tests = [...module.children.allTests('skipped')].filter(
    (test) =>
      !isLeftToLongTier(test) &&
      !skips.some((skip) => skip.file === file && test.fullName.includes(skip.test)) &&
      whyNotHere(file, test.fullName) === undefined,
  );
  // A group that is still to do, or is empty, has no test that could be skipped.
  const groups = [...module.children.allSuites()].filter(
    ({ options, children }) => options.mode === 'todo' || (options.mode === 'skip' && children.size === 0),
  );
  const [first, ...others] = [...tests, ...groups];
  if (first === undefined) return [];
  return [`${file}: ${first.fullName}${others.length === 0 ? '' : `, and ${others.length} more`}`];
}

function tellTimes(modules: readonly TestModule[], timesFile: string): void {
  const times = modules.map((module) => {
    const { duration, collectDuration } = module.diagnostic();
    const [processor, wall] = [module.meta().processorTime ?? 0, (duration + collectDuration) / 1_000];
    const folder = module.project.name.startsWith('unit') ? 'unit' : basename(dirname(module.moduleId));
    return { processor, wall, name: relative(root, module.moduleId), folder };
  });
  const folders = [...new Set(times.map(({ folder }) => folder))].map((name) => {
    const own = times.filter(({ folder }) => folder === name);
    const sum = (of: 'processor' | 'wall'): number => own.reduce((all, each) => all + each[of], 0);
    return { processor: sum('processor'), wall: sum('wall'), name };
  });
  const table = (rows: typeof folders): string => {
    const column = (seconds: number): string => `${seconds.toFixed(1).padStart(7)} s`;
    const sorted = rows.toSorted((a, b) => b.wall - a.wall);
    return indented([
      'processor       wall',
      ...sorted.map((row) => `${column(row.processor)}  ${column(row.wall)}  ${row.name}`),
    ]);
  };
  mkdirSync(dirname(resolve(root, timesFile)), { recursive: true });
  writeFileSync(resolve(root, timesFile), table(times));
  console.log(`Times, summed over the files; each is in ${timesFile}:\n${table(folders)}`);
}
