// Runs a program of `muster-differ` in plain JavaScript and on a cluster (the two "worlds"), and compares the results.
import { perform } from './perform.ts';
import type { Program } from './program.ts';
import type { Scene } from './scene.ts';

/** A difference between the results of a program on the cluster and in plain JavaScript. */
export interface Difference {
  /** The index of the action. Undefined: something was left over after the program. */
  readonly action: number | undefined;
  readonly plain: string;
  readonly cluster: string;
  /** The messages of errors on the cluster. */
  readonly said?: readonly string[];
}

/** Runs a program in both worlds, and returns the first difference. */
export async function compareWorlds(program: Program, plain: Scene, cluster: Scene): Promise<Difference | undefined> {
  const expected = await perform(program, plain);
  const seen = await perform(program, cluster);
  for (const [action, lines] of expected.entries()) {
    const difference = firstOf(lines, seen[action] ?? []);
    if (difference !== undefined) return { action, ...difference, said: [...cluster.stuckDetector.said].slice(0, 3) };
  }
  return undefined;
}

/** Returns the first line that differs. */
export function firstOf(expected: readonly string[], seen: readonly string[]): Omit<Difference, 'action'> | undefined {
  for (let at = 0; at < Math.max(expected.length, seen.length); at += 1) {
    const [plain = 'nothing more', cluster = 'nothing more'] = [expected[at], seen[at]];
    if (plain !== cluster) return { plain, cluster };
  }
  return undefined;
}
