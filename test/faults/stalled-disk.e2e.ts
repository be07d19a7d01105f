import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { lacks } from '../../packages/store/src/testing/servers.ts';
import { jobsFile } from '../harness/executor-rig.ts';
import { Lab } from '../harness/lab.ts';
import { failureOf, until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

/** The calls of the system that change a disk. One that stalls makes them wait, and their thread with them. */
const changing = /^(?:mkdir|rmdir|unlink|rename|(?:sym)?link|p?write|f?chmod|f(?:data)?sync)|O_CREAT|O_TRUNC/;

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
    const scratch = realpathSync(`/proc/${pid}/cwd`);
    expect([scratch.startsWith(dataDir), readdirSync(scratch)]).toEqual([true, []]);
    expect(await failureOf(account.call('dies'))).toMatchObject({ code: 'executor_lost' });
    await until('the directory of its executor is gone', () => !existsSync(scratch));
    expect(await account.call('add', {})).toBeGreaterThan(1);

    const calls = readFileSync(trace, 'utf8').slice(atStart.length).split('\n');
    const writes = calls.filter((call) => call.includes(dataDir) && changing.test(call));
    expect(writes.filter((call) => !call.includes(join(dataDir, 'logs')))).toEqual([]);
  },
);
