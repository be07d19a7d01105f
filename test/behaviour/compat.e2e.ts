import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ObjectRef } from 'muster';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { errorsOf, Project } from '../harness/project.ts';

const slow = { timeout: 120_000 };
const env = { MUSTER_COMPAT: '0.4' };

/** The code that gives a program its `cluster`. */
const starts = {
  start: (options: string) => `Cluster.start(new URL('jobs.js', import.meta.url), { temporary: true, ${options} })`,
  local: (options: string) => `Cluster.local({ jobs: 'jobs.js', nodes: 1, directory: '.', ${options} })`,
};

/** Runs a program until it ends, and returns what it has printed. */
async function printedBy(project: Project, code: string, variables: NodeJS.ProcessEnv = env): Promise<string> {
  project.write('main.js', `import { Cluster } from 'muster';\n${code}`);
  const program = project.node(['main.js'], variables);
  await program.gone('the program', 90_000);
  return (program.output + errorsOf(program)).trim();
}

describe.each(['start', 'local'] as const)('With MUSTER_COMPAT, Cluster.%s', slow, (kind) => {
  it('runs the exit hooks of executors, but no listeners of exit and beforeExit', async () => {
    const project = new Project(`
      import { onExecutorExit } from 'muster/jobs';
      const note = (what) => appendFileSync('notes', what + ' ');
      export function use() {
        onExecutorExit(() => note('hook'));
        process.on('beforeExit', () => note('beforeExit'));
        process.on('exit', () => note('exit'));
      }`);
    const code = `
      const cluster = await ${starts[kind]('executors: 1')};
      await cluster.jobs.use();
      await cluster.shutdown();`;
    expect(await printedBy(project, code)).toBe('');
    expect(await project.read('notes')).toBe('hook ');
  });

  it('names a wrong value', async () => {
    const code = `await ${starts[kind]('')}.catch(({ code, message }) => console.log(code, message));`;
    const printed = await printedBy(new Project('export const one = () => 1;'), code, { MUSTER_COMPAT: '4' });
    expect(printed).toMatch(/^bad_options MUSTER_COMPAT must be "0.4"; got "4"/);
  });
});

describe('With MUSTER_COMPAT=0.4', slow, () => {
  it('concurrent streams beyond mailbox.size wait for a place', async () => {
    const project = new Project(`
      import { actor } from 'muster/jobs';
      export const archive = actor({
        init: () => ({ open: 0 }),
        mailbox: { size: 1 },
        concurrent: ['rows'],
        handlers: {
          ping: () => undefined,
          async *rows(state) {
            const open = (state.open += 1);
            await sleep(300);
            state.open -= 1;
            yield open;
          },
        },
      });`);
    const code = `
      const cluster = await ${starts.start('')};
      const archive = cluster.actor('archive', 'a');
      await archive.call('ping');
      console.log(String(await Promise.all([1, 2].map(() => archive.stream('rows').toArray()))));`;
    expect(await printedBy(project, code)).toBe('1,1');
  });

  it('more jobs compute at once than there are processors', async () => {
    const project = new Project(`
      export function compute() {
        for (const end = Date.now() + 30; Date.now() < end; );
        return process.pid;
      }`);
    const count = Math.min(64, availableParallelism() + 5);
    const code = `
      const cluster = await ${starts.start(`executors: ${count}`)};
      const pids = new Set();
      const caller = async () => { while (pids.size < ${count}) pids.add(await cluster.jobs.compute()); };
      await Promise.all(Array.from({ length: ${count} }, caller));
      console.log(pids.size);`;
    expect(await printedBy(project, code)).toBe(String(count));
  });

  it('a drain waits for a result that was read', async () => {
    const project = new Project('export const sales = () => [1, 2, 3];');
    const lab = new Lab({ spares: 0 });
    onTestFinished(() => lab.close());
    const node = await lab.node('a', { jobs: project.path('jobs.js'), env: { ...process.env, ...env } });
    const cluster = await lab.cluster([node.address]);
    const rows = (await cluster.call('sales', undefined, { result: 'key' })) as ObjectRef<number[]>;
    await rows.get();
    node.signal('SIGTERM');
    // By default, the node ends 5 s after the last read.
    await sleep(6_000);
    expect(await rows.exists()).toBe(true);
  });

  it('the consumers and stages of jobs follow it, even if jobs see no other variable', async () => {
    const project = new Project('export const seen = () => process.env.MUSTER_COMPAT;');
    const code = `
      const cluster = await ${starts.local('env: []')};
      console.log(await cluster.jobs.seen());`;
    expect(await printedBy(project, code)).toBe('0.4');
  });
});
