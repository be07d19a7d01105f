import { Cgroup, hasCgroup } from '@muster/testkit/cgroup';
import { Child } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { expect, it, onTestFinished } from 'vitest';
import { Project } from '../harness/project.ts';
import { skipsFor } from '../harness/skips.ts';

const lacksCgroups = skipsFor(!hasCgroup('memory') && 'No cgroup can be made: run as root.');
const count = 1_250;

const jobs = `
  import { queue } from 'muster/queue';
  export const uploads = queue();
  export async function measure({ number, file }) {
    if (!file.equals(Buffer.alloc(4_000_000, 'upload ' + number))) throw new Error('damaged');
    if (number % 10 === 0 && !existsSync(new URL('mended', import.meta.url)))
      throw Object.assign(new Error('unreadable'), { final: true });
    return number;
  }`;

/** Runs a service in a container of 512 MiB, and returns what it has printed. */
async function inContainer(project: Project, code: string): Promise<string> {
  const group = new Cgroup('memory');
  onTestFinished(() => group.close());
  group.limit(512 * 2 ** 20);
  const file = project.service(`const queue = cluster.queue('uploads'); ${code}; await cluster.close();`, {
    dataDir: project.path('state'),
  });
  // Node sizes its heap by the cgroup in which it starts.
  const shell = spawn('sh', ['-c', `read enclosed; exec "$0" ${file}`, process.execPath], {
    cwd: project.dir,
    env: project.env,
  });
  const service = new Child(shell);
  onTestFinished(() => void service.signal('SIGKILL'));
  group.add([service.pid]);
  shell.stdin.end('\n');
  const { code: exitCode } = await service.gone('the service', 1_200_000);
  expect(exitCode, service.errors.slice(-3_000)).toBe(0);
  expect(service.errors).not.toMatch(/crashed|executor died/);
  return service.output.trim();
}

it.skipIf(lacksCgroups)(
  '5 GB of uploads pass through a queue in 512 MiB, and the tenth that has failed completes after a restart',
  { timeout: 1_800_000 },
  async () => {
    const project = new Project(jobs);
    const upload = `
      const outcomes = { completed: 0, unreadable: 0 };
      const client = async (first) => {
        for (let number = first; number < ${count}; number += 2) {
          const job = await queue.add('measure', { number, file: Buffer.alloc(4_000_000, 'upload ' + number) });
          outcomes[await job.result().then(() => 'completed', (error) => error.cause?.message)] += 1;
        }
      };
      await Promise.all([client(0), client(1)]);
      console.log(JSON.stringify(outcomes))`;
    expect(JSON.parse(await inContainer(project, upload))).toEqual({ completed: 0.9 * count, unreadable: count / 10 });

    project.write('mended');
    const retry = `
      const failed = [];
      for await (const { id } of queue.list({ state: 'failed' })) failed.push(id);
      await queue.retryAll();
      const numbers = await Promise.all(failed.map((id) => queue.result(id)));
      console.log(new Set(numbers).size)`;
    expect(await inContainer(project, retry)).toBe(`${count / 10}`);
  },
);
