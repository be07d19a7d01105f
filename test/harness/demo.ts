import type { Child } from '@muster/testkit/chaos';
import { join } from 'node:path';
import { expect } from 'vitest';
import { spawnNode } from './child.ts';
import { type Lab, withoutSpares } from './lab.ts';
import { leftovers } from './leftovers.ts';
import { root } from './root.ts';
import { until } from './wait.ts';

/** Starts a program of the demo, in the lab's directory. */
export function runDemo(lab: Lab, program: string, ...args: string[]): Child {
  const all = [join(root, 'apps/demo/dist', program), ...args];
  return spawnNode(all, { cwd: lab.dir, env: { ...lab.env, NODE_OPTIONS: withoutSpares } });
}

/** Of each of three kills: how many jobs ran at each node, how many were left, and what ended them. */
export function saysWhatItKilled(said: string, nodes: readonly string[], jobs: number): void {
  const rounds = said.split(/\n {3}[abc] {2}/).slice(1);
  const tables = rounds.map((round) =>
    Array.from(round.matchAll(/^ +(n\d) +[▁-█·]+ +(\d+) +(\d+) +(\D+?)  +[\d,]+ ms$/gm), (row) => row.slice(1)),
  );
  const each = String(jobs / nodes.length / 2);
  // A guardian that dies while an answer is unread has its link reset, and then the lease decides.
  const ways = ['guardian', expect.stringMatching(/^(closed links|lease)$/), 'lease'];
  expect(tables, said).toEqual(ways.map((by) => nodes.map((node) => [node, each, each, by])));
  for (const round of rounds) {
    expect(round).toContain(`${jobs} ran,`);
    expect(round).toMatch(/[\d,.]+ m?s after the kill none did/);
    expect(round).toContain(`The nodes say that they ended ${jobs},`);
  }
}

/** So many jobs were accepted and done, and every eighth has failed once. */
export function saysWhatItQueued(said: string, jobs: number): void {
  const rows = Array.from(said.matchAll(/^ +q\d +[▁-█·]+ +(\d+) +(\d+)$/gm));
  const total = (column: number): number => rows.reduce((sum, row) => sum + Number(row[column]), 0);
  expect([rows.length, total(1), total(2)], said).toEqual([2, jobs, Math.ceil(jobs / 8)]);
  expect(said).toMatch(new RegExp(`All were done, \\d+ of ${jobs} after the kill`));
}

/** The nodes that a demo says it has started: their ports are looked after from now on. */
export function nodesOf(lab: Lab, { output }: Child): { id: string; pid: number }[] {
  return Array.from(output.matchAll(/(n\d+) listens on ws:\/\/127\.0\.0\.1:(\d+), process (\d+)/g), (said) => {
    lab.ports.add(Number(said[2]));
    return { id: said[1] ?? '', pid: Number(said[3]) };
  });
}

/** Nothing of it is there any more: processes, sockets, files. */
export async function leavesNothing(lab: Lab): Promise<void> {
  await until('nothing is left', () => leftovers(lab).length === 0).catch((error: unknown) => {
    throw new Error(`${String(error)} There are: ${leftovers(lab).join('; ')}`);
  });
}
