import { existsSync } from 'node:fs';
import type { TestContext } from 'vitest';
import { jobsFile } from './executor-rig.ts';
import type { Lab } from './lab.ts';

/** A node with one executor, so that every job comes to the same process for as long as that is used. */
export async function withOneExecutor(lab: Lab, test: TestContext) {
  const args = ['--spares', '1', '--executors', '1'];
  const node = await lab.node(`n${lab.workers.length + 1}`, { args, jobs: jobsFile('leftovers.mjs') });
  const cluster = await lab.cluster([node.address], { constants: { connect: 30_000 } });
  // Dozens of nodes that only wait for the end of the file would cost as much as its tests.
  test.onTestFinished(() => cluster.close().finally(() => void node.signal('SIGTERM')));
  return { node, cluster };
}

export const hasEnded = (pid: unknown): boolean => !existsSync(`/proc/${String(pid)}`);
