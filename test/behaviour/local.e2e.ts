import { Child, processesWith } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { Cluster, ClusterError } from 'muster';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/pages.ts';
import { failureOf, until, within } from '../harness/wait.ts';
import { jobsFile } from '../harness/worker.ts';

const lab = new Lab({ timeouts: 'real' });
afterAll(() => lab.close());

const script = fileURLToPath(new URL('../fixtures/cluster/local.mjs', import.meta.url));

const deployed = fileURLToPath(new URL('../fixtures/jobs/deployed.mjs', import.meta.url));

/** A service of the lab with a cluster of its own. */
function service(how: 'stay' | 'leave' | 'close'): Child {
  const child = spawn(process.execPath, [script, jobsFile, how], { stdio: ['ignore', 'pipe', 'pipe'], env: lab.env });
  return new Child(child);
}

const processes = (): string[] => processesWith(lab.mark).map(({ command }) => command);
const directories = (): string[] => readdirSync(lab.temporary);
const isLeft = (): boolean => processes().length + directories().length > 0;

/** Calls it with the lab's directory as the one for temporary files. */
async function inLab<T>(run: () => Promise<T>): Promise<T> {
  const before = process.env['TMPDIR'];
  process.env['TMPDIR'] = lab.temporary;
  try {
    return await run();
  } finally {
    if (before === undefined) delete process.env['TMPDIR'];
    else process.env['TMPDIR'] = before;
  }
}

describe('a cluster inside one command', () => {
  it('warns if new executors get changed files, because the copies of the old ones fail', async () => {
    const [jobs, data] = [join(lab.dir, 'reads.mjs'), join(lab.dir, 'data.txt')];
    const both = 'export const exit = async () => process.exit(1); export const version = async () =>';
    writeFileSync(data, 'old');
    writeFileSync(
      jobs,
      `import fs from 'node:fs'; const text = fs.readFileSync(${JSON.stringify(data)}, 'utf8'); ${both} text;`,
    );
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    await using cluster = await Cluster.local({ jobs, nodes: 1, spares: 0, executors: 1 });
    expect(await cluster.call('version')).toBe('old');
    rmSync(data);
    writeFileSync(jobs, `${both} 'new';`);
    await failureOf(cluster.call('exit'));
    await until('it runs the new files', async () => (await cluster.call('version').catch(() => '')) === 'new');
    expect(warn).toHaveBeenCalledWith(expect.stringContaining(data), { code: 'MUSTER_COPIES' });
  });

  it('is like any other, and nothing of it is left when it is closed', async () => {
    await inLab(async () => {
      const jobs = pathToFileURL(jobsFile);
      const shards = [{ id: 1, nodes: ['n3'] }];
      const lanes = { default: { concurrency: 1 } };
      await using cluster = await Cluster.local({
        jobs,
        nodes: 3,
        shards,
        lanes,
        executors: 4,
        spares: 0,
        constants: { lease: 3_000 },
      });
      expect(cluster).toBeInstanceOf(Cluster);
      expect(cluster.nodes().map(({ id }) => id)).toEqual(['n1', 'n2', 'n3']);
      expect(await cluster.call('where', undefined, { shard: 1 })).toMatchObject({ node: 'n3' });
      expect(await cluster.scatter('where', undefined, { over: 'nodes' }).toArray()).toHaveLength(3);
      expect(directories()).toEqual([expect.stringMatching(/^muster-local-/)]);
    });
    expect([directories(), processes().filter((command) => command.includes('muster'))]).toEqual([[], []]);
  });

  it('goes on when a process manager sends a signal to all processes, until the service closes it', async () => {
    await inLab(async () => {
      const env = ['PATH', 'TMPDIR'];
      await using cluster = await Cluster.local({
        jobs: deployed,
        nodes: 1,
        env,
        execArgv: ['--title', 'a "long" title'],
      });
      const onProgress = (): void => {
        for (const { pid, command } of processesWith(lab.mark))
          if (!command.includes('vitest')) process.kill(pid, 'SIGTERM');
      };
      expect(await cluster.call('nap', { ms: 300 }, { onProgress })).toBe('rested');
      expect(Object.keys((await cluster.call('variables')) as object)).toEqual([...env, 'MUSTER_EXECUTOR']);
      expect(await cluster.call('title')).toBe('a "long" title');
    });
  });

  it('does not keep a program alive that has nothing more to do, and goes with it', async () => {
    const program = service('leave');
    expect(await within('it ends', 30_000, program.ended)).toMatchObject({ code: 0 });
    await until('nothing is left', () => !isLeft(), 20_000);
  });

  it('goes with a program that is killed in the middle of a job', async () => {
    const program = service('stay');
    await until('it runs', () => program.output.includes('\n'), 30_000);
    expect(isLeft()).toBe(true);
    program.signal('SIGKILL');
    // Its guardian included, which would wait for a whole lease for nodes that did not say that they end.
    await until('nothing is left', () => !isLeft(), 20_000);
  });

  it('goes with a program that is killed while its nodes are starting', async () => {
    const program = service('stay');
    await until('nodes are starting', () => processes().some((command) => command.includes('node-main')), 30_000);
    program.signal('SIGKILL');
    await until('nothing is left', () => !isLeft(), 20_000);
  });

  it('names the signal that has killed a node during its start', async () => {
    const jobs = join(lab.dir, 'kills-its-node.mjs');
    writeFileSync(
      jobs,
      `process.kill(process.ppid, 'SIGKILL'); await new Promise(() => setInterval(Date.now, 1_000));`,
    );
    const error = await inLab(() => failureOf(Cluster.local({ jobs, nodes: 1 })));
    expect(error).toMatchObject({ code: 'unavailable' });
    expect(String(error)).toMatch(/The node n1 did not start: it has ended with SIGKILL\./);
    await until('nothing is left', () => !isLeft());
  });

  it('leaves nothing when its jobs cannot be loaded, and says what the node has said', async () => {
    const jobs = join(lab.dir, 'broken-local.mjs');
    writeFileSync(jobs, 'throw new Error("broken on purpose");');
    const refused = await failureOf(inLab(() => Cluster.local({ jobs })));
    expect(refused).toBeInstanceOf(ClusterError);
    expect(refused).toMatchObject({
      code: 'bad_options',
      retryable: false,
      message: expect.stringContaining('broken on purpose') as string,
    });
    await until('nothing is left', () => !isLeft(), 20_000);
  });

  it.each([
    ['jobs', { jobs: '' }, /jobs must be the module/],
    ['nodes', { jobs: 'x', nodes: 0 }, /nodes must be .* 1 to 64; got 0/],
    ['an option that there is not', { jobs: 'x', node: 2 }, /Unknown option "node" for Cluster\.local/],
  ])('is refused for the wrong %s before anything is started', async (_what, options, says) => {
    const refused = await failureOf(inLab(() => Cluster.local(options)));
    expect(refused).toMatchObject({ code: 'bad_options', message: expect.stringMatching(says) as string });
    expect(directories()).toEqual([]);
  });
});

describe('What jobs print', () => {
  const jobs = join(lab.dir, 'printing.mjs');
  const program = `
    import { Cluster } from 'muster';
    const cluster = await Cluster.local({ jobs: ${JSON.stringify(jobs)}, nodes: 1, spares: 0, output: process.argv[1] !== 'quiet' });
    console.log(await cluster.call('work'));
    await cluster.close();`;

  /** Looks like the history of a node, and has no end of line. */
  const ofAgent = '{"event":"ready"} ';

  /** Runs such a program while an agent is loaded that prints as well. */
  async function run(args: readonly string[] = [], isRead = true): Promise<Child> {
    writeFileSync(
      jobs,
      `export async function work() { console.log('from a job'); console.error('to errors'); return 'done'; }`,
    );
    writeFileSync(join(lab.dir, 'agent.cjs'), `process.stdout.write('${ofAgent}');`);
    const env = { ...lab.env, NODE_OPTIONS: `--require "${join(lab.dir, 'agent.cjs')}"` };
    const words = ['--input-type=module', '--eval', program, ...args];
    const started = spawn(process.execPath, words, { cwd: join(root, 'test'), env, stdio: ['ignore', 'pipe', 'pipe'] });
    const child = new Child(started);
    if (!isRead) started.stderr.destroy();
    await within('the program ends', 50_000, child.ended);
    return child;
  }

  it('is printed by the program, which no agent that prints can disturb', async () => {
    const { output, errors } = await run();
    expect([output.replaceAll(ofAgent, '').split('\n').toSorted(), errors]).toEqual([
      ['', 'done', 'from a job'],
      'to errors\n',
    ]);
  });

  it('does not end a program whose error stream nobody reads', async () => {
    expect(await run([], false)).toMatchObject({ output: expect.stringContaining('done\n'), ending: { code: 0 } });
  });

  it('is not, if the program says so', async () => {
    expect(await run(['quiet'])).toMatchObject({ output: `${ofAgent}done\n`, errors: '' });
  });
});
