import { isAlive } from '@muster/testkit/chaos';
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { afterAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { Project } from '../harness/project.ts';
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
  project.write(file, text.replace(local, 'Cluster.local({ jobs: $1, nodes: 1, ...$2 });'));
  return project.node([file]);
}

describe('Running jobs get their signal, and their finally blocks run,', slow, () => {
  const ends = { 'is killed': "process.kill(process.pid, 'SIGKILL');", closes: 'await cluster.close();' };
  const cases = ['start', 'local'].flatMap((kind) => Object.entries(ends).map(([how, code]) => [kind, how, code]));

  it.each(cases)('when a service on Cluster.%s %s', async (kind, _, code) => {
    const project = new Project(locking);
    const service = serve(project, kind, lockBoth + code, { constants });
    await until('nothing is left', () => service.ending !== undefined && project.processes.length === 0, 25_000);
    expect([...textsOf(project, 'a', 'b'), service.errors]).toEqual(['released', 'released', '']);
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
      expect([...textsOf(project, 'notes'), service.errors]).toEqual(['hook beforeExit exit '.repeat(2), '']);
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

describe('A process that is killed for a job that does not stop', slow, () => {
  const jobs = `
    import { trace } from '@opentelemetry/api';
    import { BatchSpanProcessor, NodeTracerProvider } from '@opentelemetry/sdk-trace-node';
    import { actor, job, onExecutorExit } from 'muster/jobs';
    const write = (spans) => spans.forEach(({ name }) => name === 'rendered' && appendFileSync('spans', 'span '));
    const exporter = { export: (spans, done) => done(write(spans) ?? { code: 0 }), shutdown: async () => undefined };
    new NodeTracerProvider({ spanProcessors: [new BatchSpanProcessor(exporter, { scheduledDelayMillis: 600_000 })] }).register();
    export function render({ hook }) {
      trace.getTracer('shop').startSpan('rendered').end();
      if (hook === 'writes') onExecutorExit(() => sleep(10).then(() => appendFileSync('notes', 'hook ')));
      if (hook === 'spins') onExecutorExit(() => { for (;;); });
      return process.pid;
    }
    export async function wait({ hook, until = 'never' }) {
      render({ hook });
      writeFileSync('pid', String(process.pid));
      await whenThere(until);
    }
    export async function cleansUp(ms, { signal }) {
      render({ hook: 'writes' });
      writeFileSync('pid', String(process.pid));
      await sleep(600_000, undefined, { signal }).catch(() => sleep(ms));
      appendFileSync('notes', 'released ');
    }
    export const waitShared = job({ isolation: 'shared', run: wait });
    const handlers = { wait: (_, args) => wait(args) };
    export const room = actor({ init: () => ({}), handlers, finishMs: 100 });
    export const limited = actor({ init: () => ({}), handlers, limits: { wall: 3_000 } });`;
  const options = { executors: 1, constants: { killGrace: 2_500, kill: 60_000 } };
  const cancel = (name: string, args: unknown = {}): string => `
    const controller = new AbortController();
    const call = cluster.call('${name}', ${JSON.stringify(args)}, { signal: controller.signal }).catch(() => undefined);
    await whenThere('pid');
    controller.abort();
    await call;`;
  const stay = "await whenThere('never');";
  const untilKilled = async (project: Project): Promise<void> => {
    const pid = Number(await project.read('pid'));
    await until('the process has ended', () => !isAlive(pid), 60_000);
  };

  it.each([
    ['is cancelled', cancel('wait') + stay],
    [
      'loses its service',
      "void cluster.call('wait', {}); await whenThere('pid'); process.kill(process.pid, 'SIGKILL');",
    ],
  ])('first exports the spans of earlier jobs, and runs their hooks once, if the job %s', async (_, code) => {
    const project = new Project(jobs);
    project.start(`await cluster.jobs.render({ hook: 'writes' }); ${code}`, { options });
    await untilKilled(project);
    expect(textsOf(project, 'spans', 'notes')).toEqual(['span span ', 'hook ']);
  });

  it.each([
    ['is cancelled', 'room', "await whenThere('pid'); caller.abort();"],
    ['exceeds its limit of time', 'limited', ''],
  ])('runs its hooks first if the message of an actor %s', async (_, kind, code) => {
    const project = new Project(jobs);
    project.start(
      `const caller = new AbortController();
      cluster.actors.${kind}('a').wait({ hook: 'writes' }, { signal: caller.signal }).catch(() => undefined);
      ${code} ${stay}`,
      { options },
    );
    await untilKilled(project);
    expect(textsOf(project, 'spans', 'notes')).toEqual(['span ', 'hook ']);
  });

  it('runs no hook beside another job, but when that has ended', async () => {
    const project = new Project(jobs);
    const neighbour = `
      const neighbour = cluster.jobs.waitShared({ hook: 'writes', until: 'go' });
      await whenThere('pid');
      (await import('node:fs')).rmSync('pid');`;
    project.start(`${neighbour} ${cancel('waitShared')} ${stay}`, { options });
    await project.read('spans');
    await setTimeout(options.constants.killGrace); // Nothing shows that the grace is over.
    expect(textsOf(project, 'spans', 'notes')).toEqual(['span span ', '']);
    project.write('go');
    await untilKilled(project);
    expect(textsOf(project, 'notes')).toEqual(['hook ']);
  });

  it.each([
    ['after a job that cleans up for more than half of its grace', 2_200, 'released '],
    ['beside one that cleans up for ever', 600_000, 'hook '],
  ])('runs its hooks only %s', async (_, ms, first) => {
    const project = new Project(jobs);
    project.start(cancel('cleansUp', ms) + stay, { options: { constants: { killGrace: 4_000, kill: 60_000 } } });
    expect(await project.read('notes')).toBe(first);
  });

  it('is killed although a hook spins', async () => {
    const project = new Project(jobs);
    project.start(cancel('wait', { hook: 'spins' }) + stay, { options });
    await untilKilled(project);
    expect(textsOf(project, 'spans')).toEqual(['span ']);
  });

  it.each([
    ['is replaced if its hooks have run', 'writes', 'notes', 'false'],
    ['stays if it has only exported spans', 'none', 'spans', 'true'],
  ])('%s, and the job then ends after all', async (_, hook, file, isSame) => {
    const project = new Project(jobs);
    const { output, errors } = await project.run(
      `const pid = await cluster.jobs.render({});
      ${cancel('wait', { hook, until: file })}
      console.log(pid === (await cluster.jobs.render({})));
      await cluster.close();`,
      { options },
    );
    expect([output, errors, ...textsOf(project, 'notes')]).toEqual([`${isSame}\n`, '', hook === 'none' ? '' : 'hook ']);
  });
});
