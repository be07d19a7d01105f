import { Cluster } from 'muster';
import { expect, it } from 'vitest';

// A node waits only a second for an executor whose job has ended.
it('No job is blamed for the decoder that its executor loads slowly after many bytes', async () => {
  const asModule = (code: string): string => `data:text/javascript,${encodeURIComponent(code)}`;
  const slow = asModule(`export async function resolve(name, context, next) {
    if (name === 'msgpackr') await new Promise((go) => setTimeout(go, 150));
    return next(name, context);
  }`);
  const preload = asModule(`import { register } from 'node:module'; register(${JSON.stringify(slow)});`);
  const jobs = new URL('../fixtures/jobs/loading.mjs', import.meta.url);
  const execArgv = ['--no-deprecation', '--import', preload];
  await using cluster = await Cluster.local({ jobs, nodes: 1, executors: 1, spares: 0, execArgv });
  const pids = new Set();
  for (let call = 0; call < 12; call++) pids.add(await cluster.call('pid', 'x'.repeat(500_000)));
  expect(pids.size).toBe(1);
});
