import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { childrenOfThreads, Forks } from './forks.ts';

it('A fork is reported once, however many looks found none before', () => {
  // Other test files in this process may have children.
  const others = new Set(childrenOfThreads(new Set()));
  const forks = new Forks();
  forks.settle();
  const said: string[] = [];
  const look = (): void => void said.push(forks.happened((pid) => others.has(pid), false) ? 'forked' : 'clean');
  look();
  look();
  spawnSync('true');
  look();
  look();
  expect(said).toEqual(['clean', 'clean', 'forked', 'clean']);
});
