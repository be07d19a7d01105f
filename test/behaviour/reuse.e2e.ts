import { Cluster } from 'muster';
import { isAlive } from '@muster/testkit/chaos';
import { describe, expect, it } from 'vitest';
import { Project } from '../harness/project.ts';

const slow = { timeout: 120_000 };
const jobs = `
  import { spawn } from 'node:child_process';
  import { createServer, connect } from 'node:net';
  import { once } from 'node:events';
  import { job } from 'muster/jobs';
  const leavings = {
    nothing() {},
    timeout: () => setTimeout(() => undefined, 600_000), // the place
    interval: () => setInterval(() => appendFileSync('ticks', '.'), 20),
    server: () => once(createServer().listen(0, '127.0.0.1'), 'listening'),
    program: () => spawn('sleep', ['1000']),
    daemon: () => spawn('sleep', ['1000'], { detached: true, stdio: 'ignore' }).unref(),
    variable: () => void (process.env.CHANGED = 'yes'),
    async error() {
      const server = createServer().listen(0, '127.0.0.1');
      await once(server, 'listening');
      await once(connect(server.address().port, '127.0.0.1'), 'connect');
      void whenThere('throw').then(() => { writeFileSync('thrown', 'x'); throw new Error('a late error'); });
    },
  };
  export async function leave({ what, times = 1, then }, { signal }) {
    for (let n = 0; n < times; n += 1) await leavings[what]();
    if (then === 'fail') throw new Error(String(process.pid));
    if (then === 'wait') await (writeFileSync('waits', 'x'), sleep(600_000, undefined, { signal }));
    return process.pid;
  }
  export const leaveShared = job({ isolation: 'shared', run: leave });
  export const archive = () => void leavings.daemon();
  export const outlastError = async () => (writeFileSync('throw', 'x'), await whenThere('thrown'), await sleep(50), process.pid);
  const leaked = [];
  export const leak = (bytes) => (leaked.push(Buffer.alloc(bytes, 1)), process.pid);
  export const leakShared = job({ isolation: 'shared', run: leak });`;

/** For services. `isReplaced` waits, since an executor may find something only at a later look. */
const tools = `
  const { leave, leaveShared, leak, leakShared } = cluster.jobs;
  const pid = () => leave({ what: 'nothing' });
  const isAlive = (pid) => { try { return process.kill(pid, 0); } catch { return false; } };
  const isReplaced = async (pid) => { while (isAlive(pid)) await sleep(20); return true; };
  const print = (value) => console.log(JSON.stringify(value));`;

async function run(code: string, options: object = {}, module = jobs) {
  const project = new Project(module);
  const ended = await project.run(`${tools}\n${code}\nawait cluster.close();`, {
    options: { executors: 1, ...options },
  });
  expect(ended.code, ended.errors).toBe(0);
  expect(project.processes).toEqual([]);
  return { printed: JSON.parse(ended.output) as unknown, warnings: ended.errors.split('\n').filter(Boolean) };
}

describe('With Cluster.start', slow, () => {
  it('what successful jobs leave behind stays, also beside a job that fails, and ends with the cluster', async () => {
    const { printed, warnings } = await run(`
      const { statSync } = await import('node:fs');
      const pids = new Set();
      for (const call of [leave, leaveShared]) {
        for (const what of ['timeout', 'interval', 'server', 'program', 'daemon']) pids.add(await call({ what }));
        await whenThere('ticks');
        // Longer than any look takes to find something.
        for (const until = statSync('ticks').size + 75; statSync('ticks').size < until; ) await sleep(20);
        pids.add(Number(await call({ what: 'nothing', then: 'fail' }).catch(({ cause }) => cause.message)));
        pids.add(await call({ what: 'nothing' }));
      }
      print(pids.size);`);
    const lost = (job: string): unknown =>
      expect.stringMatching(
        `ended before a timer that the job "${job}" left: it began at \\S+jobs.js:13. .*ctx.waitUntil`,
      );
    expect([printed, warnings]).toEqual([1, [lost('leave'), lost('leaveShared')]]);
  });

  it('jobs that fail, are cancelled or were queued take their leftovers with them, and a changed variable replaces the process', async () => {
    const { printed } = await run(
      `const abort = new AbortController();
      const ways = {
        timeout: () => leave({ what: 'timeout', then: 'fail' }),
        daemon: () => leave({ what: 'daemon', then: 'fail' }),
        cancelled: () => (whenThere('waits').then(() => abort.abort()), leave({ what: 'server', then: 'wait' }, { signal: abort.signal })),
        queued: async () => (await cluster.queue('work').add('leave', { what: 'interval' })).result(),
        variable: () => leave({ what: 'variable' }),
      };
      const kept = [];
      for (const [name, way] of Object.entries(ways)) {
        await leave({ what: 'program' });
        const before = await leave({ what: 'timeout' });
        await way().catch(() => undefined);
        if ((await pid()) === before) kept.push(name);
      }
      print(kept);`,
      { temporary: true },
      `${jobs}\nimport { queue } from 'muster/queue';\nexport const work = queue();`,
    );
    expect(printed).toEqual([]);
  });

  it('a step takes its leftovers with it, and a job that is cut off also the threads and programs of earlier ones', async () => {
    const { printed } = await run(
      `const { Engine } = await import('@muster/workflow');
      const step = (run, args) => { const engine = new Engine(cluster, { run }); engine.register('step', { args }); return engine.execute().done; };
      const abort = new AbortController();
      const ways = {
        step: ['nothing', () => step('a', { what: 'timeout' })],
        failedStep: ['program', () => step('b', { what: 'nothing', then: 'fail' })],
        cancelled: ['thread', () => (whenThere('waits').then(() => abort.abort()), leave({ what: 'nothing', then: 'wait' }, { signal: abort.signal }))],
        queued: ['program', async () => (await cluster.queue('work').add('leave', { what: 'nothing', then: 'fail' }, { attempts: 1 })).result()],
      };
      const kept = [];
      for (const [name, [what, way]] of Object.entries(ways)) {
        const before = await leave({ what });
        await way().catch(() => undefined);
        if ((await pid()) === before) kept.push(name);
      }
      print(kept);`,
      { temporary: true },
      `${jobs}
      import { Worker } from 'node:worker_threads';
      import { checkpoint } from '@muster/workflow/jobs';
      import { queue } from 'muster/queue';
      export const work = queue();
      export { runs } from '@muster/workflow/jobs';
      export const step = checkpoint(leave);
      leavings.thread = () => new Worker('setInterval(() => undefined, 1000)', { eval: true });`,
    );
    expect(printed).toEqual([]);
  });

  it('a job fails if a timer of an earlier one throws on its input, and it has nothing else to wait for', async () => {
    const { printed } = await run(
      `await cluster.jobs.parse('1');
      print(await cluster.jobs.parse('{').catch(({ code, message }) => [code, message]));`,
      {},
      `let timer;
      const waiting = [];
      export function parse(text) {
        timer ??= setInterval(() => waiting.shift()?.(), 20);
        return new Promise((resolve) => waiting.push(() => resolve(JSON.parse(text))));
      }`,
    );
    expect(printed).toEqual(['executor_lost', expect.stringContaining('that an earlier job left')]);
  });

  it('jobs that share a promise go on after a timer has thrown, while any has a timeout, and always after a rejection', async () => {
    const share = (callback: string, ref: boolean) =>
      run(
        `const first = await cluster.jobs.audit();
        print((await Promise.all([cluster.jobs.rates(), cluster.jobs.rates()])).map((one) => one === first));`,
        {},
        `import { job } from 'muster/jobs';
        let timer, loading, waiting = 0;
        const fail = () => { if (waiting === 2) throw (clearInterval(timer), new Error('no audit')); };
        const load = () => (loading ??= sleep(4_500, process.pid, { ref: ${ref} }));
        export const audit = job({ isolation: 'shared', run: () => ((timer = setInterval(${callback}, 20)), process.pid) });
        export const rates = job({ isolation: 'shared', run: () => ((waiting += 1), load()) });`,
      );
    const wentOn = { printed: [true, true], warnings: [expect.stringContaining('no audit')] };
    expect(await Promise.all([share('fail', true), share('async () => fail()', false)])).toEqual([wentOn, wentOn]);
  });

  it('a timer that is dropped beside an open connection is named, unless a library has set it', async () => {
    const { warnings } = await run(
      `await cluster.jobs.query();
      print(await leave({ what: 'timeout' }));`,
      {},
      `${jobs}
      import { runInThisContext } from 'node:vm';
      const closeLater = runInThisContext('() => void setTimeout(() => {}, 600_000)', '/node_modules/pool/index.js');
      export async function query() {
        const server = createServer().listen(0, '127.0.0.1');
        await once(server, 'listening');
        await once(connect(server.address().port, '127.0.0.1'), 'connect');
        closeLater();
      }`,
    );
    expect(warnings).toEqual([expect.stringContaining('ended before a timer that the job "leave" left')]);
  });

  it('an error of leftovers fails no later job, and their number is bounded', async () => {
    const { printed, warnings } = await run(`
      const first = await leave({ what: 'error' });
      const found = [(await cluster.jobs.outlastError()) === first, await isReplaced(first)];
      for (const [what, times] of [['timeout', 10_001], ['server', 257], ['daemon', 33]])
        found.push(await isReplaced(await leave({ what, times })));
      print(found);`);
    expect(printed).toEqual([true, true, true, true, true]);
    // A replaced executor also names the timers that it drops, unless a busy machine uses up its 250 ms.
    const causes = warnings.filter((line) => !line.includes('ended before a timer'));
    expect(causes.map((line) => /a late error|more than \d+ \w+/.exec(line)?.[0])).toEqual([
      'a late error',
      'more than 10000 timers',
      'more than 256 open',
      'more than 32 programs',
    ]);
  });

  it("leftovers: 'kill' replaces the process each time, and warns once for each job with the place and the way out", async () => {
    const { printed, warnings } = await run(
      `const pids = new Set();
      for (const what of ['timeout', 'timeout']) pids.add(await leave({ what }));
      for (let n = 0; n < 2; n += 1) await cluster.jobs.archive();
      print(pids.add(await pid()).size);`,
      { leftovers: 'kill' },
    );
    expect(printed).toBe(3);
    expect(warnings).toEqual([
      expect.stringMatching(/the job "leave" left 1 Timeout behind: it began at \S+jobs\.js:13\. .*clearTimeout/),
      expect.stringMatching(/the job "archive" left a program behind: it began at \S+jobs\.js:17\. /),
    ]);
  });
});

describe('The option recycle', slow, () => {
  it('replaces a process after so many jobs, also short ones that wait inside it, and fails none', async () => {
    const { printed, warnings } = await run(
      `const counts = (pids) => [...new Set(pids)].map((one) => pids.filter((other) => other === one).length);
      const exclusive = await Promise.all(Array.from({ length: 300 }, () => leak(0)));
      const shared = [];
      while (shared.length < 101) shared.push(await leakShared(0));
      print([counts(exclusive), counts(shared)]);`,
      { recycle: { jobs: 100 } },
    );
    expect([printed, warnings]).toEqual([
      [
        [100, 100, 100],
        [100, 1],
      ],
      [],
    ]);
  });

  it('replaces a process of a node after the job that takes it above so much memory', async () => {
    const project = new Project(jobs);
    const recycle = { memory: 250 * 2 ** 20 };
    await using cluster = await Cluster.local({ jobs: project.path('jobs.js'), nodes: 1, executors: 1, recycle });
    const pids: unknown[] = [];
    for (const bytes of [0, recycle.memory, 0, 0]) pids.push(await cluster.call('leak', bytes));
    expect(pids.map((pid) => pids.indexOf(pid))).toEqual([0, 0, 2, 2]);
    expect(isAlive(pids[0] as number)).toBe(false);
  });
});

it.each([
  [{ leftovers: true }, "leftovers must be 'keep' or 'kill'; got true."],
  [{ recycle: 100 }, 'recycle must be an object; got 100.'],
  [{ recycle: { jobs: 0 } }, 'recycle.jobs must be a positive integer; got 0.'],
  [{ recycle: { memory: 512 } }, 'recycle.memory must be a number of bytes, at least 32 MiB'],
  [{ recycle: { memroy: 1 } }, 'did you mean "recycle.memory"?'],
])('Both kinds of cluster refuse %j', async (options, text) => {
  await expect(Cluster.start('jobs.js', options as object)).rejects.toThrow(text);
  await expect(Cluster.local({ jobs: 'jobs.js', ...(options as object) })).rejects.toThrow(text);
});
