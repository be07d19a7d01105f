import { resolve } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { markCalls, plansIn } from './plan.ts';

const project = { root: '/app', aliases: {}, isDevelopment: false, folder: 'muster-jobs' };
const url = "new URL('./jobs.ts', import.meta.url)";
afterEach(() => void vi.restoreAllMocks());

it.each([
  `Cluster.start(${url})`,
  `Cluster.start<typeof import('./jobs')>(${url}, { spares: 0 })`,
  `Cluster.start(\n  // why\n  /* and how */ new URL(\n"jobs.ts",\nimport.meta.url,\n),\n)`,
  `import { connect, Cluster as Muster } from 'muster';\nMuster.start(${url})`,
  `const jobs = ${url};\nCluster.start(jobs)`,
])('finds the jobs module of %j, and moves no line', (call) => {
  const marked = markCalls(`${call};\nlast`, '/app/cluster.ts', project) ?? '';
  expect(plansIn(marked).map(({ source }) => source)).toEqual([resolve('/app/jobs.ts')]);
  expect(marked.split('\n').indexOf('last')).toBe(call.split('\n').length);
});

it('warns of a call whose jobs module it cannot tell', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  expect(markCalls("Cluster.start(join(cwd, 'jobs.mjs'))", '/app/cluster.ts', project)).toBeUndefined();
  expect(warn.mock.calls[0]?.[0]).toContain('The jobs module in /app/cluster.ts is not built');
});
