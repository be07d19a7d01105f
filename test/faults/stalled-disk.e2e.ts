import { childrenOf } from '@muster/testkit/chaos';
import { existsSync, readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { lacks } from '@muster/rigs/servers';
import { jobsFile } from '../harness/executor-rig.ts';
import { Lab } from '../harness/lab.ts';
import { failureOf, throughout, until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

/** The calls of the system that change a disk. One that stalls makes them wait, and their thread with them. */
const changing = /^(?:mkdir|rmdir|unlink|rename|(?:sym)?link|p?write|f?chmod|f(?:data)?sync)|O_CREAT|O_TRUNC/;

/** An executor gets its own directory as its last argument. */
const scratchOf = (pid: number): string => readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0').at(-2) ?? '';

it.skipIf(lacks('strace'))(
  'The thread that keeps the leases of a node writes nothing but LMDB to its disk while executors come and go',
  async () => {
    const [trace, dataDir] = [join(lab.dir, 'trace'), join(realpathSync(lab.dir), 'data')];
    // Only the main thread is traced. With -D the node stays a child of this process.
    const strace = ['-Dy', '-o', trace, '-e', 'trace=%file,/write,/sync'];
    const node = await lab.node('a', {
      jobs: jobsFile('durable.mjs'),
      dataDir,
      within: (command, words) => ['strace', [...strace, command, ...words]],
    });
    const atStart = readFileSync(trace, 'utf8');
    expect(atStart).toContain(dataDir);

    const account = (await lab.cluster([node.address])).actor('account', 'one');
    expect(await account.call('add', {})).toBe(1);
    const { pid } = (await account.call('read')) as { pid: number };
    const scratch = scratchOf(pid);
    expect([scratch.startsWith(dataDir), readdirSync(scratch)]).toEqual([true, []]);
    expect(await failureOf(account.call('dies'))).toMatchObject({ code: 'executor_lost' });
    await until('the directory of its executor is gone', () => !existsSync(scratch));
    expect(await account.call('add', {})).toBeGreaterThan(1);

    const calls = readFileSync(trace, 'utf8').slice(atStart.length).split('\n');
    const writes = calls.filter((call) => call.includes(dataDir) && changing.test(call));
    expect(writes.filter((call) => !call.includes(join(dataDir, 'logs')))).toEqual([]);
  },
);

it('Executors that end while their disk stalls hold only one of the threads that connections and the log need too', async () => {
  const thawed = join(lab.dir, 'thawed');
  const thaw = (): void => writeFileSync(thawed, '');
  onTestFinished(thaw);
  const preload = `--import=${new URL('../fixtures/cluster/stalled-removal.mjs', import.meta.url).href}`;
  const env = { ...lab.env, THAWED: thawed };
  const node = await lab.node('b', {
    args: ['--spares', '3', '--executors', '4', '--node-options='],
    env,
    within: (command, words) => [command, [preload, ...words]],
  });
  const executors = await until('three executors have their directories', () => {
    const pids = childrenOf(node.pid).map(({ pid }) => pid);
    const found = pids.filter(
      (pid) => existsSync(`/proc/${pid}/cwd`) && /\/executors-[^/]+\/\d+$/.test(scratchOf(pid)),
    );
    return found.length >= 3 && found;
  });
  const scratch = executors.map(scratchOf);
  for (const pid of executors) process.kill(pid, 'SIGKILL');

  const removals = (): number => node.errors.split('a removal waits').length - 1;
  await until('the node has seen them end', () => executors.every((pid) => !existsSync(`/proc/${pid}`)));
  await until('a removal waits', () => removals() > 0);
  await throughout('no other one begins', 500, () => removals() === 1);
  thaw();
  await until('all directories are gone', () => !scratch.some((dir) => existsSync(dir)));
});
