import type { CallOptions } from '@muster/coordinator';
import type { Cluster } from 'muster';
import { now } from '@muster/testkit/chaos';
import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { beating, lastBeat, quiet, runners } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { failureOf, until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const lab = new Lab();
let node: Worker;
let cluster: Cluster;

beforeAll(async () => {
  const jobs = fileURLToPath(new URL('../fixtures/cluster/misbehaving.mjs', import.meta.url));
  node = await lab.node('a', { jobs });
  cluster = await lab.cluster([node.address]);
});
afterEach(async () => {
  // The node serves the next job.
  await cluster.call('add', { a: 1, b: 2 });
  await quiet(lab);
  await until('the node has no job and no tombstone', async () => {
    const { jobs, tombstones } = (await cluster.request('a', 'stats')) as Record<string, number>;
    return jobs === 0 && tombstones === 0;
  });
});
afterAll(() => lab.close());

/** A job, how it ends, and what its caller is told. */
type Misdeed = readonly [what: string, job: string, code: string, said: RegExp];

const streams: ReadonlySet<string> = new Set(['endlessRows', 'muchOutput', 'hugeRow']);

async function everythingOf(job: string, timeout: number): Promise<unknown> {
  if (!streams.has(job)) return cluster.call(job, undefined, { timeout });
  let rows = 0;
  for await (const _ of cluster.stream(job, undefined, { timeout })) rows += 1;
  return rows;
}

/** Begins a job, cancels it when it has beaten, and waits until nothing of it lives. */
async function cancelled(job: string, files: number, options: CallOptions = {}): Promise<Error & { code?: string }> {
  const beat = lab.beat();
  const abort = new AbortController();
  const failed = failureOf(cluster.call(job, { beat }, { signal: abort.signal, ...options }));
  await beating(beat, files);
  if (options.timeout === undefined) abort.abort();
  const error = await failed;
  await until('no process of it is left', () => runners([node], cluster.incarnation).length === 0);
  await until('nothing beats', () => now() - lastBeat(beat) > 100);
  return error;
}

describe('A job that', () => {
  it('spins is killed when it is cancelled', async () => {
    expect((await cancelled('spin', 1)).code).toBe('cancelled');
  });

  it('never gives its event loop back is killed when its time is over', async () => {
    expect((await cancelled('hold', 1, { timeout: 5_000 })).code).toBe('deadline');
  });

  it('blocks in execFileSync is killed, and the child that it waits for as well', async () => {
    expect((await cancelled('block', 1)).code).toBe('cancelled');
  });

  it('forks grandchildren into sessions of their own is killed with them', async () => {
    expect((await cancelled('fork', 2)).code).toBe('cancelled');
  });

  it('returns and leaves a grandchild behind has its value; the grandchild dies', async () => {
    const beat = lab.beat();
    expect(await cluster.call('leaveGrandchild', { beat })).toBe('gone');
    await until('nothing beats', () => now() - lastBeat(beat) > 100);
  });

  it('returns and leaves an interval running has its value; the executor is replaced', async () => {
    const beat = lab.beat();
    expect(await cluster.call('leaveInterval', { beat })).toBe('gone');
    await until('nothing beats', () => now() - lastBeat(beat) > 100);
  });

  it('calls process.exit ends with executor_lost, which says with what code', async () => {
    const error = await failureOf(cluster.call('exit', { code: 3 }));
    expect(error).toMatchObject({ code: 'executor_lost', node: 'a', job: 'exit' });
    expect(error.message).toContain('it exited with code 3');
  });

  it.each([
    ['a word that there is not', '00000001c8'],
    ['a frame without an end', 'ffffffff01'],
    ['the end of a job that is not in it', '000000070800000000ffff'],
  ])("writes to its agent's socket %s ends with its executor, and the session goes on", async (_what, hex) => {
    const other = cluster.stream('count', { n: 1_000_000 });
    expect((await other.next()).done).toBe(false);
    const error = await failureOf(cluster.call('forge', { hex }));
    expect(error).toMatchObject({ code: 'executor_lost', job: 'forge' });
    expect(error.message).toContain("it wrote to its agent's socket");
    for (let i = 0; i < 5_000; i += 1) await other.next();
    await other.return?.();
    await until(
      'the stream is gone',
      async () => ((await cluster.request('a', 'stats')) as { jobs: number }).jobs === 0,
    );
  });

  it('throws a text of hundreds of kilobytes ends neither its executor nor its node; the error arrives', async () => {
    const error = await failureOf(cluster.call('throwMuch', { size: 500_000 }));
    expect(error).toMatchObject({ code: 'job_failed', job: 'throwMuch' });
    expect(error.message).toContain('x'.repeat(1_000));
    const [{ message = '' } = {}] = (await cluster.request('a', 'errors')) as { message?: string }[];
    expect(message.length).toBeLessThanOrEqual(1_024);
  });

  it('throws what is no error ends with an error that says what was thrown', async () => {
    const error = await failureOf(cluster.call('throwText'));
    expect(error).toMatchObject({ code: 'job_failed', job: 'throwText' });
    expect(error.message).toContain('The job threw a string instead of an error: just a text');
  });

  it('returns a function ends with not_serializable, which names the path', async () => {
    const error = await failureOf(cluster.call('returnFunction'));
    expect(error.code).toBe('not_serializable');
    expect(error.message).toContain('result.handler');
  });

  it('leaks a rejection fails with that error', async () => {
    const error = await failureOf(cluster.call('leakRejection'));
    expect(error.code).toBe('job_failed');
    expect(error.message).toContain('nobody waits for this');
  });

  it.each<Misdeed>([
    ['waits in Atomics.wait', 'waitsAtomically', 'deadline', /overall timeout/],
    ['never lets itself be started', 'neverTaken', 'deadline', /overall timeout/],
    ['stops itself', 'stopsItself', 'deadline', /overall timeout/],
    ['gives a value that spins when it is read', 'givesTrap', 'deadline', /overall timeout/],
    ['gives a promise that never comes', 'promisesForEver', 'deadline', /overall timeout/],
    ['leaks heap', 'leaksHeap', 'limit', /MiB of heap were used, and 24 MiB are allowed/],
    ['leaks Buffers', 'leaksBuffers', 'limit', /MiB of memory were used, and 160 MiB are allowed/],
    ['takes memory as fast as it can', 'devours', 'limit', /MiB of memory were used, and 160 MiB are allowed/],
    ['starts what does so', 'startsGlutton', 'limit', /MiB of memory were used, and 160 MiB are allowed/],
    ['leaks native memory', 'leaksNative', 'limit', /MiB of memory were used, and 160 MiB are allowed/],
    ['computes for too long', 'computes', 'limit', /s of processor time were used, and 0.2 s are allowed/],
    ['forks without end', 'forks', 'limit', /processes were used, and 4 are allowed/],
    ['opens files without end', 'opensFiles', 'limit', /open files were used, and 96 are allowed/],
    ['logs without end', 'logs', 'limit', /output lines were used, and 1000 are allowed/],
    [
      'prints without end, and never pauses',
      'printsForEver',
      'limit',
      /512 output lines were used, and 300 are allowed/,
    ],
    ['takes its time', 'takesItsTime', 'limit', /ms of time were used, and 100 ms are allowed/],
    ['yields without end', 'endlessRows', 'limit', /rows were used, and 5000 are allowed/],
    ['yields too many bytes', 'muchOutput', 'limit', /of output were used, and 1 MiB are allowed/],
    ['yields a huge row', 'hugeRow', 'not_serializable', /more than 16711680 bytes/],
    ['nests its value too deeply', 'nests', 'not_serializable', /result\.value\.value/],
    ['recurses without end', 'recurses', 'job_failed', /call stack/],
    ['throws before it has a promise', 'throwsAtOnce', 'job_failed', /at once/],
    ['throws in a default of its parameters', 'throwsInDefault', 'job_failed', /at once/],
    ['throws in what it loads', 'loadsInVain', 'job_failed', /at once/],
    ['throws later, where nobody catches', 'throwsLater', 'job_failed', /at once/],
    ['aborts its process', 'aborts', 'executor_lost', /SIGABRT/],
    ['ends its process group', 'killsItsGroup', 'executor_lost', /SIGKILL/],
    ["closes its agent's socket", 'closesSocket', 'executor_lost', /SIGKILL/],
    ["closes its watchdog's pipe", 'closesPipe', 'executor_lost', /SIGKILL/],
    ['breaks what everybody uses', 'patches', 'executor_lost', /exited with code/],
    ['takes the listeners of its process away', 'listensNoMore', 'executor_lost', /exited with code 1/],
  ])('%s ends alone', async (_what, name, code, said) => {
    const error = await failureOf(everythingOf(name, code === 'deadline' ? 1_000 : 40_000));
    expect(error).toMatchObject({ code, job: name });
    expect(error.message).toMatch(said);
  });

  it.each([
    ['prints without end', 'prints'],
    ['leaves a server behind', 'leavesServer'],
    ['removes the directory of its executor', 'removesItsDirectory'],
    ['goes to another directory', 'moves'],
    ['changes its environment', 'changesEnvironment'],
  ])('%s has its value, and the next one has what it needs', async (_what, name) => {
    const before = await cluster.call('surroundings');
    await cluster.call(name, { lines: 2_000 });
    const { cwd, ...after } = (await cluster.call('surroundings')) as Record<string, unknown>;
    expect([cwd, after]).toEqual([process.cwd(), { changed: null, path: true }]);
    expect(before).toMatchObject(after);
  });

  it('leaves a thread behind that computes has its value; the thread dies', async () => {
    const beat = lab.beat();
    expect(await cluster.call('leavesThread', { beat })).toBe('left');
    await until('nothing beats', () => now() - lastBeat(beat) > 100);
  });

  it('ends its process again and again is refused as poison, with these arguments', async () => {
    for (let time = 0; time < 3; time += 1)
      expect(await failureOf(cluster.call('exit', { code: 9 }, { node: 'a' }))).toMatchObject({
        code: 'executor_lost',
      });
    const error = await failureOf(cluster.call('exit', { code: 9 }, { node: 'a' }));
    expect(error).toMatchObject({ code: 'poisoned', job: 'exit', retryable: false });
    expect(error.message).toContain('(the last one: it exited with code 9); it is refused for 60 s');
    expect(await failureOf(cluster.call('exit', { code: 8 }))).toMatchObject({ code: 'executor_lost' });
    const [other, refusal] = (await cluster.request('a', 'errors')) as { code: string }[];
    expect([other?.code, refusal?.code]).toEqual(['executor_lost', 'poisoned']);
  });

  it('is not there is unknown', async () => {
    expect((await failureOf(cluster.call('nothing'))).code).toBe('unknown_job');
  });
});

describe('The node', () => {
  it('tells of the failures, newest first', async () => {
    const errors = (await cluster.request('a', 'errors')) as { job: string; code: string }[];
    expect(errors.map(({ job, code }) => [job, code]).slice(0, 3)).toEqual([
      ['nothing', 'unknown_job'],
      ['exit', 'executor_lost'],
      ['exit', 'poisoned'],
    ]);
  });
});
