import { holding, lacksPostgres, newDatabase } from '@muster/rigs/postgres';
import { freePort } from '@muster/rigs/servers';
import { chaosSweep, isAlive, processesWith } from '@muster/testkit/chaos';
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { lazyServer } from '../harness/postgres-subjects.ts';
import { Project } from '../harness/project.ts';
import { throughout, until } from '../harness/wait.ts';

const slow = { timeout: 180_000 };
const jobs = `
  import { spawn } from 'node:child_process';
  export function spin(_, ctx) {
    const program = spawn('sleep', ['1000'], { detached: true, stdio: 'ignore' });
    writeFileSync(ctx.tmpDir + '/draft', '');
    writeFileSync('spins', process.pid + ' ' + program.pid);
    for (;;);
  }
  export const stay = async (file) => (appendFileSync(file, process.pid + ' '), await whenThere('go'), 'done');`;
const stateful = `${jobs}
  import { actor } from 'muster/jobs';
  import { queue } from 'muster/queue';
  export const work = queue({ lease: 3_000 });
  export const durable = actor({ durable: true, init: () => ({}), apply() {}, handlers: { pid: () => process.pid } });
  export const plain = actor({ init: () => ({}), handlers: { pid: () => process.pid } });`;
/** The reaper does not look while it gets no processor, so a short lease is safe on a busy machine. */
const constants = { lease: 1_500, heartbeat: 300, vouch: 600_000 };

const pidsIn = (text: string): number[] => text.trim().split(' ').map(Number);

const isSuspended = (pid: number): boolean =>
  spawnSync('ps', ['-o', 'stat=', '-p', String(pid)], { encoding: 'utf8' })
    .stdout?.trim()
    .startsWith('T');

/** Starts a call, a queued job and two actors, blocks until `wake` is there, and prints how they have ended. */
const block = `
  const call = cluster.jobs.stay('call');
  const queued = await cluster.queue('work').add('stay', 'queued');
  const pids = () => Promise.all(['durable', 'plain'].map((kind) => cluster.actor(kind, 'a').call('pid')));
  const before = await pids();
  await Promise.all(['call', 'queued'].map(whenThere));
  writeFileSync('actors', before.join(' '));
  blockUntil('wake');
  console.log(await call, await queued.result(), ...(await pids()).map((pid, at) => pid === before[at]));
  await cluster.close();`;

describe('A service on Cluster.start', slow, () => {
  it('takes its jobs, their programs and its temporary files with it when it is killed', async () => {
    const project = new Project(stateful);
    const service = project.start('await cluster.jobs.spin();');
    await project.read('spins');
    expect(project.temporaryFiles).toHaveLength(1);
    service.signal('SIGKILL');
    await until('nothing is left', () => project.processes.length + project.temporaryFiles.length === 0);
    expect(service.errors).toBe('');
    expect(readdirSync(project.path('.muster/state/n1')).filter((name) => name.startsWith('executors-'))).toEqual([]);
  });

  it('runs a queued job again in its next life if it was killed', async () => {
    const project = new Project(stateful.replace('3_000', '600_000'));
    const first = project.start(
      "cluster.keepAlive(); writeFileSync('id', (await cluster.queue('work').add('stay', 'queued')).id);",
    );
    const [id] = await Promise.all([project.read('id'), project.read('queued')]);
    first.signal('SIGKILL');
    await until('its processes have ended', () => project.processes.length === 0);
    project.write('go');
    expect((await project.run(`console.log(await cluster.queue('work').result('${id}'));`)).output).toBe('done\n');
  });

  const counting = `${stateful.replace('3_000', '600_000')}
    export const counter = actor({
      init: () => ({ count: 0 }),
      snapshot: (state) => state,
      restore: (_key, state) => state,
      handlers: { add: (state) => (state.count += 1) },
    });`;
  const busy = `
    await cluster.actor('counter', 'a').call('add');
    writeFileSync('id', (await cluster.queue('work').add('stay', 'queued')).id);
    await cluster.jobs.spin().finally(() => console.log('the call has ended'));`;
  /** As signal-exit does. */
  const polite = `process.on('SIGINT', function last() {
    if (process.listenerCount('SIGINT') > 1) return;
    process.off('SIGINT', last).kill(process.pid, 'SIGINT');
  });`;

  it.each([
    ['no listener', '', 'SIGTERM', 'SIGTERM', 2],
    ['a listener that acts only if it is alone', polite, 'SIGINT', 'SIGINT', 2],
    [
      'a listener that exits',
      "process.once('SIGTERM', () => setTimeout(() => process.exit(7), 1_000));",
      'SIGTERM',
      7,
      1,
    ],
  ] as const)(
    'counts no crash of a queued job at a signal with %s',
    { tags: 'long' },
    async (_, listen, signal, ending, count) => {
      const project = new Project(counting);
      const first = project.start(listen + busy);
      const [id] = await Promise.all(['id', 'queued', 'spins'].map((file) => project.read(file)));
      first.signal(signal);
      const ended = await first.ended;
      const errors = ending === 7 ? expect.stringMatching(/^muster: actors lose their changes.*\n$/) : '';
      expect([ended.signal ?? ended.code, first.output, first.errors]).toEqual([ending, '', errors]);
      await until('nothing is left', () => project.processes.length + project.temporaryFiles.length === 0);
      project.write('go');
      const { output } = await project.run(`
      await cluster.queue('work').result('${id}');
      const { attempts } = await cluster.queue('work').get('${id}');
      console.log(...attempts.map(({ outcome }) => outcome), await cluster.actor('counter', 'a').call('add'));`);
      expect(output).toBe(`interrupted completed ${count}\n`);
    },
  );

  it(
    'stores the snapshots of all its clusters at a signal that arrives twice, as under npm',
    { tags: 'long' },
    async () => {
      const project = new Project(counting);
      const code = `
      const other = await Cluster.start(new URL('jobs.js', import.meta.url), { dataDir: 'other' });
      console.log(...(await Promise.all([cluster, other].map((each) => each.actor('counter', 'a').call('add')))));
      cluster.keepAlive();
      for (const _ of [1, 2]) process.emit('SIGINT', 'SIGINT');`;
      expect([(await project.run(code)).output, (await project.run(code)).output]).toEqual(['1 1\n', '2 2\n']);
    },
  );

  it('loses its jobs when it hangs, and runs new ones if it wakes', async () => {
    const project = new Project(jobs);
    const service = project.start(
      `const spinning = cluster.jobs.spin().catch(({ code }) => code);
      await whenThere('spins');
      blockUntil('go');
      console.log(await spinning, await cluster.jobs.stay('call'));`,
      { options: { constants: { ...constants, vouch: 3_000 } } },
    );
    const pids = pidsIn(await project.read('spins'));
    await until('the job and its program have ended', () => !pids.some(isAlive));
    await until('the reaper has told why', () =>
      /the agent was silent for (?:[3-9]\d{3}|\d{5,}) ms/.test(service.errors),
    );
    project.write('go');
    await service.ended;
    expect(service.output).toBe('executor_lost done\n');
  });

  it('loses nothing while it is blocked for several leases, if no other copy can take over', async () => {
    const project = new Project(stateful.replace('3_000', '60_000'));
    const service = project.start(block, { options: { constants } });
    const pids = (await Promise.all(['actors', 'call', 'queued'].map((file) => project.read(file)))).flatMap(pidsIn);
    await throughout('all live', 3 * constants.lease, () => pids.every(isAlive));
    project.write('go');
    project.write('wake');
    await service.ended;
    expect([service.output, service.errors]).toEqual(['done done true true\n', '']);
    expect(pidsIn(await project.read('queued'))).toHaveLength(1);
  });

  it.skipIf(lacksPostgres())(
    'loses only its queued jobs and actors while it is blocked, when another copy takes over',
    { tags: 'long' },
    async () => {
      const options = { database: await newDatabase(await lazyServer()), constants };
      const project = new Project(stateful);
      const blocked = project.start(block, { options });
      const [durable, plain, call, queued] = (
        await Promise.all(['actors', 'call', 'queued'].map((file) => project.read(file)))
      ).flatMap(pidsIn);
      const other = project.start("await whenThere('end');", { options });
      await until('the other copy runs the job', async () => pidsIn(await project.read('queued')).length === 2, 90_000);
      expect([durable, queued, call].map((pid) => isAlive(pid ?? 0))).toEqual([false, false, true]);
      expect(isSuspended(plain ?? 0) || !isAlive(plain ?? 0)).toBe(true);
      project.write('go');
      project.write('wake');
      await blocked.ended;
      expect(blocked.output).toBe('done done false false\n');
      project.write('end');
      expect([(await other.ended).code, existsSync(project.path('.muster'))]).toEqual([0, false]);
    },
  );

  describe.skipIf(lacksPostgres() || process.platform === 'win32')(
    'that is the only copy, and has lost its lease,',
    () => {
      const tally = `${stateful}
      export const tally = actor({
        init: () => ({ count: 0 }),
        handlers: {
          async add(state) {
            state.count += 1;
            const program = spawn('sleep', ['1000'], { detached: true, stdio: 'ignore' });
            writeFileSync('adds', process.pid + ' ' + program.pid);
            await whenThere('go');
            program.kill();
            return state.count;
          },
        },
      });`;

      async function adding(meanwhile: string) {
        const database = await newDatabase(await lazyServer());
        const project = new Project(tally);
        const service = project.start(
          `const add = () => cluster.actor('tally', 'a').call('add');
        const first = add();
        await whenThere('adds');
        ${meanwhile}
        console.log(await first, await add());
        await cluster.close();`,
          { options: { database, constants } },
        );
        const pids = pidsIn(await project.read('adds'));
        const suspended = () => until('the actor and its program stand still', () => pids.every(isSuspended));
        return { database, project, service, suspended };
      }

      it('keeps a busy plain actor through a block', async () => {
        const { project, service, suspended } = await adding("blockUntil('go');");
        await suspended();
        project.write('go');
        await service.ended;
        expect(service.output).toBe('1 2\n');
      });

      it('keeps it while the database does not answer', { tags: 'long' }, async () => {
        const { database, project, service, suspended } = await adding('');
        const release = await holding({ url: database }, 'lock muster.records');
        await suspended();
        project.write('go');
        await release();
        await service.ended;
        expect(service.output).toBe('1 2\n');
      });

      it('leaves nothing suspended when it is killed', async () => {
        const { project, service, suspended } = await adding("blockUntil('go');");
        await suspended();
        service.signal('SIGKILL');
        await until('nothing is left', () => project.processes.length === 0);
      });
    },
  );

  it('passes muster chaos, which touches neither its database nor its folder', { tags: 'long' }, async () => {
    const project = new Project(stateful);
    const port = await freePort();
    const service = project.service(
      `import { createServer } from 'node:http';
      const server = createServer(async (_, response) => response.end(String(await cluster.actor('durable', 'a').call('pid').catch(() => 0))));
      server.listen(${port}, '127.0.0.1');`,
      { database: 'postgres://127.0.0.1:1', dataDir: project.path('real') },
    );
    const { passed } = await chaosSweep({
      service: [process.execPath, project.path(service)],
      args: ['--set=lease=60000'],
      load: async ({ signal }) =>
        expect(await (await fetch(`http://127.0.0.1:${port}`, { signal })).text()).not.toBe('0'),
      only: ['local-nodes'],
    });
    expect([passed, existsSync(project.path('real'))]).toEqual([['no-fault', 'local-nodes'], false]);
  });
});

it(
  'A Fastify service on Cluster.start makes thumbnails with sharp through a burst of 200 requests, within 512 MiB',
  slow,
  async () => {
    const project = new Project(`
    import sharp from 'sharp';
    export const photo = () => sharp({ create: { width: 1_600, height: 1_200, channels: 3, background: 'grey', noise: { type: 'gaussian', mean: 128, sigma: 4 } } }).jpeg().toBuffer();
    export const thumbnail = (image) => sharp(image).resize({ width: 200 }).webp().toBuffer();`);
    project.start(`
    import fastify from 'fastify';
    const app = fastify();
    app.addContentTypeParser('image/jpeg', { parseAs: 'buffer' }, async (_, body) => body);
    app.post('/thumbnail', async ({ body }, reply) => reply.type('image/webp').send(await cluster.jobs.thumbnail(body)));
    writeFileSync('photo.jpg', await cluster.jobs.photo());
    writeFileSync('address', await app.listen({ port: 0, host: '127.0.0.1' }));`);
    const address = await project.read('address');
    const request = {
      method: 'POST',
      headers: { 'content-type': 'image/jpeg' },
      body: readFileSync(project.path('photo.jpg')),
    };
    const mibOf = (pid: number): number => {
      try {
        return Number(/^Pss:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'latin1'))?.[1] ?? 0) / 1_024;
      } catch {
        return 0; // It has ended.
      }
    };
    let peak = 0;
    const looking = setInterval(() => {
      peak = Math.max(
        peak,
        processesWith(project.mark).reduce((sum, { pid }) => sum + mibOf(pid), 0),
      );
    }, 200);
    const kindOf = async (): Promise<string> =>
      Buffer.from(await (await fetch(`${address}/thumbnail`, request)).arrayBuffer()).toString('latin1', 8, 12);
    const kinds = await Promise.all(Array.from({ length: 200 }, kindOf)).finally(() => clearInterval(looking));
    expect(kinds).toEqual(Array.from({ length: 200 }, () => 'WEBP'));
    expect(peak).toBeGreaterThan(50);
    expect(peak).toBeLessThan(512);
  },
);
