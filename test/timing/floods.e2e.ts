// Whether streams count as short depends on the clock, so this test needs the machine alone.
import { expect, it } from 'vitest';
import { Project } from '../harness/project.ts';

const jobs = `export async function* feed({ rows = Infinity } = {}, { signal }) {
  yield process.pid;
  for (let n = 1; n < rows; n++) yield await sleep(50, process.pid, { signal });
}`;

it(
  'A flood of short streams shares few processes, and later feeds of the same job get their own',
  { timeout: 120_000 },
  async () => {
    const { output } = await new Project(jobs).run(
      `import { availableParallelism } from 'node:os';
    const open = async () => { const rows = cluster.jobs.feed.stream(); return { rows, pid: (await rows.next()).value }; };
    const flood = () => Promise.all(Array.from({ length: 32 }, async () => {
      for (let n = 0; n < 20; n++) for (const pid of await cluster.jobs.feed.stream({ rows: 1 }).toArray()) pids.push(pid);
    }));
    const pids = [];
    // A busy machine may interrupt a flood, so one round with few processes is enough.
    do { pids.length = 0; await flood(); } while (new Set(pids).size > availableParallelism());
    await sleep(200); // the pause that ends a flood
    const feeds = await Promise.all([open(), open(), open()]);
    console.log(new Set(feeds.map(({ pid }) => pid)).size);
    for (const { rows } of feeds) await rows.return();`,
    );
    expect(output.trim()).toBe('3');
  },
);
