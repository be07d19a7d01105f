import { isAlive } from '@muster/testkit/chaos';
import { existsSync, readFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { errorsOf, Project } from '../harness/project.ts';
import { until } from '../harness/wait.ts';

const slow = { timeout: 120_000 };
const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

/** Jobs that end take no longer for it, and a busy machine cannot use it up. */
const constants = { killGrace: 30_000, kill: 60_000 };

const locking = `
  import { job } from 'muster/jobs';
  export async function locked(file, { signal }) {
    try {
      writeFileSync(file, 'locked');
      await sleep(600_000, undefined, { signal });
    } finally {
      await sleep(10);
      writeFileSync(file, 'released');
    }
  }
  export const lockedShared = job({ isolation: 'shared', run: locked });
  export const litter = () => (setInterval(() => undefined, 1_000), process.pid);`;
const lockBoth = `
  for (const [job, file] of [['locked', 'a'], ['lockedShared', 'b']]) cluster.call(job, process.cwd() + '/' + file).catch(() => undefined);
  await Promise.all(['a', 'b'].map(whenThere));`;
const textsOf = (project: Project, ...files: string[]): string[] =>
  files.map((file) => (existsSync(project.path(file)) ? readFileSync(project.path(file), 'utf8') : ''));

/** Starts a service whose `cluster` is of this kind. */
function serve(project: Project, kind: string, code: string, options: object = {}) {
  if (kind === 'start') return project.start(code, { options });
  const file = project.service(code, options);
  const local = /Cluster\.start\((new URL\(.*?\)), (.*)\);/;
  const text = readFileSync(project.path(file), 'utf8');
  project.write(file, text.replace(local, "Cluster.local({ jobs: $1, nodes: 1, directory: '.', ...$2 });"));
  return project.node([file]);
}

describe('Running jobs get their signal, and their finally blocks run,', slow, () => {
  const ends = { 'is killed': "process.kill(process.pid, 'SIGKILL');", closes: 'await cluster.close();' };
  const cases = ['start', 'local'].flatMap((kind) => Object.entries(ends).map(([how, code]) => [kind, how, code]));

  it.each(cases)('when a service on Cluster.%s %s', async (kind, _, code) => {
    const project = new Project(locking);
    const service = serve(project, kind, lockBoth + code, { constants });
    await until('nothing is left', () => service.ending !== undefined && project.processes.length === 0, 25_000);
    expect([...textsOf(project, 'a', 'b'), errorsOf(service)]).toEqual(['released', 'released', '']);
  });

  it('when the service of a node is killed, which also ends what was kept for it, and when a drain is over', async () => {
    const project = new Project(locking);
    const settings = Object.entries({ ...constants, drain: 1 }).flatMap(([name, ms]) => ['--set', `${name}=${ms}`]);
    const node = await lab.node('a', { jobs: project.path('jobs.js'), args: [...settings, '--leftovers', 'keep'] });
    const cluster = await lab.cluster([node.address]);
    const service = lab.coordinator();
    await service.connect({ ...lab.options([node.address]) });
    void service.tell('call', 'locked', project.path('a')).catch(() => undefined);
    await project.read('a');
    const littered = (await service.tell('call', 'litter')) as number;
    expect(await cluster.call('litter')).toBe(littered);
    service.signal('SIGKILL');
    await until('the lock is released', () => textsOf(project, 'a')[0] === 'released');
    await until('the leftovers have ended', () => !isAlive(littered));

    const failed = cluster.call('locked', project.path('b')).catch(({ code }: { code: string }) => code);
    await project.read('b');
    node.signal('SIGTERM');
    await until('the node has ended', () => !isAlive(node.pid));
    expect([await failed, ...textsOf(project, 'b')]).toEqual(['maintenance', 'released']);
  });
});

describe('An idle executor', slow, () => {
  const flushing = `
    import { onExecutorExit } from 'muster/jobs';
    let isUsed = false;
    const note = (what) => isUsed && appendFileSync('notes', what + ' ');
    setInterval(() => undefined, 1_000); // as a pool of connections would keep the process alive
    onExecutorExit(() => sleep(20).then(() => note('hook')));
    onExecutorExit(() => note('removed'))();
    process.on('beforeExit', () => void setTimeout(note, 60, 'beforeExit'));
    process.on('exit', () => note('exit'));
    process.on('SIGTERM', () => note('signal'));
    export const use = () => void (isUsed = true);`;

  it.each(['start', 'local'])(
    'of Cluster.%s runs its hooks and listeners when it is retired or shut down',
    async (kind) => {
      const project = new Project(flushing);
      const code = 'for (let n = 0; n < 3; n += 1) await cluster.jobs.use(); await cluster.shutdown();';
      const service = serve(project, kind, code, { executors: 1, recycle: { jobs: 2 } });
      await service.gone('the service', 60_000);
      expect([...textsOf(project, 'notes'), errorsOf(service)]).toEqual(['hook beforeExit exit '.repeat(2), '']);
    },
  );

  it('runs them when its service ends without closing the cluster', async () => {
    const project = new Project(flushing);
    serve(project, 'start', 'await cluster.jobs.use();', { constants });
    await project.read('notes');
    await until('nothing is left', () => project.processes.length === 0);
    expect(textsOf(project, 'notes')).toEqual(['hook beforeExit exit ']);
  });

  it('ends with its programs although hooks fail, hang or spin, and says so', async () => {
    const project = new Project(`
      import { spawn } from 'node:child_process';
      import { onExecutorExit } from 'muster/jobs';
      const hooks = {
        fails: () => Promise.reject(new Error('no collector')),
        hangs: () => (spawn('sleep', ['1000'], { detached: true }), new Promise(() => undefined)),
        spins() { for (;;); },
      };
      export const add = (names) => names.forEach((name) => onExecutorExit(hooks[name]));`);
    const code =
      "await cluster.jobs.add(['fails', 'hangs']); await cluster.jobs.add(['spins']); await cluster.close();";
    const { errors } = await project.run(code, { options: { recycle: { jobs: 1 } } });
    expect(errors).toContain('no collector');
    expect(errors).toContain('were cut off');
    expect(project.processes).toEqual([]);
  });
});
