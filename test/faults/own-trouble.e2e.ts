import { expect, it } from 'vitest';
import { Project } from '../harness/project.ts';

const slow = { timeout: 120_000 };

const feed = `export async function* feed({ rows = Infinity } = {}, { signal }) {
  yield process.pid;
  for (let n = 1; n < rows; n++) yield await sleep(50, process.pid, { signal });
}`;

it(
  'Generators of different requests get different processes, and leave half of the executors to calls',
  slow,
  async () => {
    const { output } = await new Project(`${feed}\nexport const pid = () => process.pid;`).run(
      `const feeds = Array.from({ length: 10 }, () => cluster.jobs.feed.stream());
    const pids = await Promise.all(feeds.map(async (rows) => (await rows.next()).value));
    console.log(new Set(pids).size, pids.includes(await cluster.jobs.pid()));
    for (const rows of feeds) await rows.return();`,
      { options: { executors: 6 } },
    );
    expect(output.trim()).toBe('3 false');
  },
);

it('Streams get their turn at the only executor, and the calls that wait meanwhile are not refused', slow, async () => {
  const jobs = `import { job } from 'muster/jobs';
    export const work = () => sleep(5);
    export async function* plain() { yield 'plain'; }
    export const limited = job({ limits: { heap: 2 ** 26 }, async *run() { yield 'limited'; } });`;
  const { output } = await new Project(jobs).run(
    `let isBusy = true;
    const callers = Array.from({ length: 4 }, async () => { while (isBusy) await cluster.jobs.work(); });
    for (const name of ['plain', 'limited']) {
      await cluster.jobs.work();
      console.log(...(await cluster.stream(name).toArray()));
    }
    isBusy = false;
    await Promise.all(callers);`,
    { options: { executors: 1 } },
  );
  expect(output.trim()).toBe('plain\nlimited');
});

it('Progress and log lines arrive while their job blocks, and before it crashes', slow, async () => {
  const jobs = `export function render(_, ctx) {
    for (const step of [1, 2, 3]) {
      ctx.progress(step);
      blockUntil('seen ' + step);
    }
    for (const line of ['last', 'words']) ctx.log(line);
    process.kill(process.pid, 'SIGKILL');
  }`;
  const { output } = await new Project(jobs).run(
    `const lines = [];
    const options = { onProgress: (step) => writeFileSync('seen ' + step, ''), onLog: ({ message }) => lines.push(message) };
    console.log(await cluster.jobs.render(undefined, options).catch(({ code }) => code), ...lines);`,
  );
  expect(output).toContain('executor_lost last words');
});

it(
  'A queue runs its perNode jobs at once, although calls that only wait get four processes for each CPU',
  { ...slow, tags: 'long' },
  async () => {
    const jobs = `import { queue } from 'muster/queue';
    export const meetings = queue({ perNode: 20 });
    export async function meet(n) {
      writeFileSync('here ' + n, '');
      for (let other = 0; other < 20; other++) await whenThere('here ' + other);
    }`;
    const { output } = await new Project(jobs).run(
      `const meet = async (_, n) => (await cluster.queue('meetings').jobs.meet.add(n)).result();
    console.log((await Promise.all(Array.from({ length: 20 }, meet))).length);
    await cluster.close();`,
    );
    expect(output.trim()).toBe('20');
  },
);
