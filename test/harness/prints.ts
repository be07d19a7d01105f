import { spawn } from 'node:child_process';
import { expect } from 'vitest';
import { Child } from './child.ts';
import { type Lab, withoutSpares } from './lab.ts';
import { matches, type Printed, type Shown } from './pages.ts';

/** Runs a program of a page, and compares what it prints with what the page says. */
export async function expectPrints(lab: Lab, printed: Printed, { page, file, prints }: Shown): Promise<void> {
  const env = { ...lab.env, NODE_OPTIONS: withoutSpares };
  const program = new Child(
    spawn(process.execPath, [printed.path(page, file)], { cwd: lab.dir, env, stdio: ['ignore', 'pipe', 'pipe'] }),
  );
  const { code } = await program.gone(`${file} of ${page}`, 110_000).finally(() => program.signal('SIGKILL'));
  expect(code, program.errors).toBe(0);
  const lines = `${program.output}${program.errors}`.trimEnd().split('\n');
  // Lines that are as the page has them look so in the difference, too.
  expect(lines.map((line, at) => (matches(line, prints[at] ?? '') ? prints[at] : line))).toEqual(prints);
}
