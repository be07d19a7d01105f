import { expect } from 'vitest';
import { spawnNode } from './child.ts';
import type { Lab } from './lab.ts';

/** Runs a Jest in a project, where it has to end by itself. Resolves with its report. */
export async function expectJestToPass(
  lab: Lab,
  jest: string,
  project: string,
  more: NodeJS.ProcessEnv = {},
): Promise<string> {
  // Its cache would stay in the temporary directory, which has to be empty at the end.
  const words = [jest, '--runInBand', '--no-watchman', `--cacheDirectory=${lab.dir}/jest-cache`];
  const child = spawnNode(words, { cwd: project, env: { ...lab.env, NODE_DISABLE_COMPILE_CACHE: '1', ...more } });
  const { code } = await child.ended;
  expect(code, child.errors).toBe(0);
  return child.errors;
}
