import type { Child } from '@muster/testkit/chaos';
import { expect, onTestFinished } from 'vitest';
import { spawnNode } from './child.ts';
import { type Lab, withoutSpares } from './lab.ts';
import { matches, type Printed, type Shown } from './pages.ts';
import { within } from './wait.ts';

/** Runs a program of a page, and compares what it prints with what the page says. */
export async function expectPrints(lab: Lab, printed: Printed, { page, file, prints }: Shown): Promise<void> {
  const env = { ...lab.env, NODE_OPTIONS: withoutSpares };
  const program = spawnNode([printed.path(page, file)], { cwd: lab.dir, env });
  const { code } = await program.gone(`${file} of ${page}`, 110_000).finally(() => program.signal('SIGKILL'));
  expect(code, program.errors).toBe(0);
  const lines = `${program.output}${program.errors}`.trimEnd().split('\n');
  // Lines that are as the page has them look so in the difference, too.
  expect(lines.map((line, at) => (matches(line, prints[at] ?? '') ? prints[at] : line))).toEqual(prints);
}

/** Runs programs of the pages in the lab's directory, which has the cluster's secret where the pages have it. */
export function readerIn(lab: Lab, printed: Printed) {
  /** The program is killed when its test ends. */
  function start(args: readonly string[], env: NodeJS.ProcessEnv = {}): Child {
    const all = { ...lab.env, ...env };
    const child = spawnNode(args, { cwd: lab.dir, env: all });
    onTestFinished(() => void child.signal('SIGKILL'));
    return child;
  }

  /** Runs a program to its end; its lines. @throws when it fails or complains. */
  async function outputOf(page: string, file: string, ...args: string[]): Promise<string[]> {
    const program = start([printed.path(page, file), ...args]);
    const { code } = await within(`${file} of ${page} has ended`, 60_000, program.ended);
    // Some pages show the first on purpose. The second comes if a busy machine starts a queue slowly.
    const errors = program.errors.replaceAll(
      /^muster: (?:a background job has failed|a queue cannot be reached).*\n/gm,
      '',
    );
    expect([errors, code]).toEqual(['', 0]);
    return program.output.trim().split('\n');
  }

  return { start, outputOf };
}
