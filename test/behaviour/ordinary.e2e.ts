import type { Cluster } from 'muster';
import { Engine, resultOf } from '@muster/workflow';
import type { ObjectRef } from '@muster/store';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { jobsFile } from '../harness/executor-rig.ts';
import { Lab } from '../harness/lab.ts';
import { hasEnded } from '../harness/one-executor.ts';
import { Project } from '../harness/project.ts';
import { throughout, until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const lab = new Lab({ timeouts: 'real' });
const jobs = jobsFile('ordinary.mjs');
const open = new Map<string | undefined, ServerResponse>();
const server = createServer(({ url }, response) => open.set(url, response));
let node: Worker;
let cluster: Cluster;

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  writeFileSync(join(lab.dir, '.env'), 'GREETING=hello\n');
  node = await nodeInProject('a');
  cluster = await lab.cluster([node.address]);
});
afterAll(async () => {
  await lab.close();
  server.close();
});

function nodeInProject(id: string, ...args: string[]): Promise<Worker> {
  const before = process.cwd();
  process.chdir(lab.dir);
  return lab.node(id, { jobs, args: ['--peers', 'none', ...args] }).finally(() => process.chdir(before));
}

interface Later {
  readonly file: string;
  readonly pid: number;
}

const urlOf = (name: string): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}/${name}`;
const logged = (text: RegExp) => until(`the node has logged ${text}`, () => text.test(node.errors));

async function answer(name: string): Promise<void> {
  await until(`the request ${name} has arrived`, () => open.has(`/${name}`));
  open.get(`/${name}`)?.end();
}

describe('The working directory', () => {
  it('is that of the node, so dotenv finds its file, and what a job writes stays', async () => {
    expect(await cluster.call('variable')).toBe('hello');
    await cluster.call('save', 'july.csv');
    expect(readFileSync(join(lab.dir, 'july.csv'), 'utf8')).toBe('saved');
  });
});

describe('An object with toJSON', () => {
  const link = new URL('https://example.com/');
  const { href } = link;

  it('arrives in arguments, results, rows and progress', async () => {
    const progress: unknown[] = [];
    expect(await cluster.call('echo', link)).toBe(href);
    expect(await (await cluster.put(link)).get()).toBe(href);
    const ref = await cluster.call('linked', undefined, { result: 'key', onProgress: (value) => progress.push(value) });
    expect([await (ref as ObjectRef<unknown>).get(), progress]).toEqual([{ link: href, child: href }, [href]]);
    expect(await cluster.stream('links').toArray()).toEqual([href]);
    expect(await cluster.map('echo', [link]).toArray()).toEqual([href]);
  });

  it('is refused where it would be stored, and come back as something else', async () => {
    await expect(cluster.call('stores')).rejects.toThrow('link is not serializable');
    await expect(cluster.actor('visits', 'one').call('add')).rejects.toThrow('link is not serializable');
    const engine = new Engine(cluster, { run: 'links' });
    const update = engine.document.update((change) => change.insert(change.root, { fields: { link } }));
    await expect(update).rejects.toThrow('link is not serializable');
    engine.register('one', { job: 'step' });
    expect(await engine.execute().done.catch(resultOf)).toMatchObject({ status: 'failed' });
  });
});

describe('An HTTP request that a job has not awaited', () => {
  it.each(['forgetsFetch', 'forgetsRequest'])('may finish, and the node names the job (%s)', async (name) => {
    expect(await cluster.call(name, urlOf(name))).toBeUndefined();
    await logged(new RegExp(`in flight when the job ..${name}`));
    await answer(name);
    await answer(`${name}/next`);
  });

  it('gets no time if the job has failed', async () => {
    await expect(cluster.call('fails', urlOf('fails'))).rejects.toThrow('Out of stock');
    await logged(/An executor is replaced: the job ..fails/);
    expect(node.errors).not.toMatch(/in flight when the job ..fails/);
  });
});

describe('The work of ctx.waitUntil', () => {
  it.each(['later', 'laterShared', 'laterRows'])(
    'goes on after the reply, with ctx.tmpDir and ctx.log (%s)',
    async (name) => {
      const url = urlOf(name);
      const [result] =
        name === 'laterRows' ? await cluster.stream(name, url).toArray() : [await cluster.call(name, url)];
      const { file, pid } = result as Later;
      await Promise.all(Array.from({ length: 4 }, () => cluster.call('echo')));
      await throughout('its process lives', 200, () => !hasEnded(pid));
      await answer(name);
      await logged(new RegExp(`finished ${url}`));
      await until('its files are gone', () => !existsSync(file));
      expect(node.errors).not.toMatch(/the job ..later/);
    },
  );

  it('is named in the log if it fails or crashes', async () => {
    expect(await cluster.call('laterChild')).toBeUndefined();
    await logged(/Late work of the job ..laterChild.*The job has ended/);
    await cluster.call('laterCrash', urlOf('crash'));
    await answer('crash');
    await logged(/laterCrash.*exited with code 3/);
  });

  it('comes before the result of a queued job', async () => {
    const added = await cluster.queue('work').add('laterShared', new URL(urlOf('queued')));
    let isDone = false;
    const result = added.result().finally(() => (isDone = true));
    await until('its request has arrived', () => open.has('/queued'));
    await throughout('it has no result', 300, () => !isDone);
    await answer('queued');
    expect(await result).toHaveProperty('pid');
  });

  it('keeps a script alive that has nothing else to do', async () => {
    const project = new Project(`
      export async function checkout(_, ctx) {
        ctx.waitUntil(sleep(1_500).then(() => writeFileSync('receipt', 'sent')));
      }`);
    expect(await project.run('await cluster.jobs.checkout();')).toEqual({ code: 0, output: '', errors: '' });
    expect(readFileSync(project.path('receipt'), 'utf8')).toBe('sent');
  });

  it('ends with its service', async () => {
    const service = await lab.cluster([node.address]);
    const { pid } = (await service.call('later', urlOf('never'))) as Later;
    expect(hasEnded(pid)).toBe(false);
    await service.close();
    await until('its process has ended', () => hasEnded(pid));
    await logged(/"later".*after the reply of a job was killed/);
  });

  it('may finish while its node drains', async () => {
    await cluster.call('later', urlOf('drain'));
    node.signal('SIGTERM');
    await logged(/the node drains/);
    await answer('drain');
    await logged(/finished .*drain/);
    expect((await node.ended).code).toBe(0);
  });
});
