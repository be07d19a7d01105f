import { isAlive } from '@muster/testkit/chaos';
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Cluster } from 'muster';
import { Engine, resultOf } from '@muster/workflow';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { codeAndText } from '../harness/command.ts';
import { Lab, withoutSpares } from '../harness/lab.ts';
import { lacks } from '@muster/rigs/servers';
import { runs } from '../../tools/cli/src/runs/runs.ts';
import { until } from '../harness/wait.ts';

const jobs = fileURLToPath(new URL('../fixtures/engine/commands.mjs', import.meta.url));
const withActor = fileURLToPath(new URL('../fixtures/engine/with-actor.mjs', import.meta.url));
const muster = fileURLToPath(new URL('../../lib/cli/bin/muster.js', import.meta.url));
const engineIndex = fileURLToPath(new URL('../../lib/workflow/index.js', import.meta.url));
const engineJobs = fileURLToPath(new URL('../../lib/workflow/jobs.js', import.meta.url));
const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

describe('An attempt on a node with one executor', () => {
  let cluster: Cluster;
  let address: string;
  const late = join(lab.dir, 'late.mjs');
  beforeAll(async () => {
    const all = join(lab.dir, 'all.mjs');
    const source = `export * from ${JSON.stringify(jobs)};
      import { checkpoint } from ${JSON.stringify(engineJobs)};
      export const importsLate = checkpoint(async (_, ctx) => ctx.log((await import('./late.mjs')).text));`;
    writeFileSync(all, source);
    writeFileSync(late, `export const text = 'old';`);
    ({ address } = await lab.node('a', { jobs: all, args: ['--executors', '1'] }));
    cluster = await lab.cluster([address]);
  });
  const messages = async (engine: Engine) => (await engine.log()).map(({ message }) => message);

  it('fails once if it exits its process, and keeps its last words', async () => {
    const engine = new Engine(cluster, { run: 'exits' }).register('exits');
    expect(await engine.execute().done.catch(resultOf)).toEqual({ status: 'failed', failed: ['exits'] });
    expect(await messages(engine)).toEqual(['giving up', expect.stringContaining('exited with code 1')]);
  });

  it('fails if it sets an exit code, which the next attempt does not inherit', async () => {
    const engine = new Engine(cluster, { run: 'code' }).register('setsCode', { retry: 1 });
    expect(await engine.execute().done).toMatchObject({ status: 'completed' });
    expect(await messages(engine)).toEqual([expect.stringContaining('process.exitCode to 3')]);
  });

  it('has ended with its commands when its run is cancelled', async () => {
    const file = join(lab.dir, 'left');
    const handle = new Engine(cluster, { run: 'leaves' }).register('leaves', { args: { file } }).execute();
    await until('its command runs', () => existsSync(file) && readFileSync(file, 'utf8').endsWith('\n'), 60_000);
    await handle.cancel();
    expect(isAlive(Number(readFileSync(file, 'utf8')))).toBe(false);
  });

  it('has ended with its commands when its resource is restored after a failure', async () => {
    const args = { file: join(lab.dir, 'writer') };
    const engine = new Engine(cluster, { run: 'abandons' }).resource('pid', {
      snapshot: 'nothing',
      restore: 'look',
      args,
    });
    engine.register('abandons', { args, resources: ['pid'], retry: 3 });
    expect(await engine.execute().done.catch(resultOf)).toEqual({ status: 'failed', failed: ['abandons'] });
    expect(await messages(engine)).toEqual(['half done', 'one of two has failed', 'the writer is gone']);
  });

  it('keeps each line of a command that prints many, leaves no file, and may return anything', async () => {
    const engine = new Engine(cluster, { run: 'floods' }).register('floods');
    expect(await engine.execute().done).toEqual({ status: 'completed', failed: [] });
    const lines = await messages(engine);
    expect(lines.join()).toBe(Array.from({ length: 6_000 }, (_, n) => n + 1).join());
    expect(readdirSync(join(lab.dir, 'data-a', 'runs'))).toEqual([]);
  });

  it('is not undone by `muster run` with another module whose run has the same name', async () => {
    const engine = new Engine(cluster, { run: 'rejecting', command: ['/other.mjs'] });
    await engine.register('other', { job: 'nothing' }).markDone('other');
    const words = ['run', jobs, '--define', 'rejecting', '--nodes', address, '--secret', lab.secretFile];
    expect(await codeAndText(...words)).toMatch(/^2 .*is that of \/other.mjs, which has completed other/);
  });

  it('runs a script that an earlier one has loaded', async () => {
    const script = join(lab.dir, 'script.mjs');
    writeFileSync(script, `console.log('ran');`);
    const options = { job: 'loads', args: { url: pathToFileURL(script).href } };
    const engine = new Engine(cluster, { run: 'scripts' }).register('one', options).register('two', options);
    await engine.execute().done;
    expect(await messages(engine)).toEqual(['ran', 'ran']);
  });

  it('has a warning in the log if it returns before its script has ended', async () => {
    const script = join(lab.dir, 'unawaited.mjs');
    writeFileSync(script, `const main = () => new Promise((end) => setTimeout(end, 600_000)); main().catch(() => {});`);
    const args = { url: pathToFileURL(script).href };
    const engine = new Engine(cluster, { run: 'unawaited' }).register('loads', { args });
    await engine.execute().done;
    expect(await engine.log({ level: 'warn' })).toMatchObject([{ checkpoint: 'loads', fields: { left: '1 Timeout' } }]);
  });

  it('counts a change of the document or a failure just after it has returned', async () => {
    const engine = new Engine(cluster, { run: 'hurries' }).register('forgetsChange');
    for (const fails of [false, true]) engine.register(`fails-${fails}`, { job: 'hurries', args: { fails } });
    expect(await engine.execute().done.catch(resultOf)).toEqual({ status: 'failed', failed: ['fails-true'] });
    expect(await engine.document.find('/late')).toHaveLength(2);
  });

  it.each(['document', 'file', 'command', 'connection', 'job', 'query', 'pool', 'download', 'writing-server'])(
    'fails if its unawaited work with a %s goes on',
    async (kind) => {
      const server = createServer((socket) => {
        socket.on('error', () => undefined);
        if (kind === 'query') return void socket.resume().write('ready');
        if (kind !== 'download') return void socket.pipe(socket);
        socket.once('data', () => {
          socket.write('HTTP/1.1 200 OK\r\n\r\n');
          const drip = setInterval(() => (socket.writable ? socket.write('x') : clearInterval(drip)), 20);
        });
      }).listen(0, '127.0.0.1');
      onTestFinished(() => void server.close());
      await once(server, 'listening');
      const args = { kind, port: (server.address() as AddressInfo).port };
      const engine = new Engine(cluster, { run: `goes-on-${kind}` }).register('goesOn', { args });
      expect((await engine.execute().done.catch(resultOf)).status).toBe('failed');
      expect(await engine.errors()).toMatchObject([{ message: expect.stringContaining('still going on') }]);
    },
  );

  it.each([
    ['sleeps', 'idle'],
    ['is an idle server, though it reads and logs', 'server'],
    ['is an idle UDP server', 'udp-server'],
  ])('only warns of a child process that %s', async (_, kind) => {
    const engine = new Engine(cluster, { run: kind }).register('goesOn', { args: { kind } });
    expect((await engine.execute().done).status).toBe('completed');
    expect(await engine.log({ level: 'warn' })).toHaveLength(1);
  });

  it.each(['asks', 'awaitsInput'])('fails if it asks a question that nobody can answer: %s', async (job) => {
    const engine = new Engine(cluster, { run: job }).register(job, { timeout: 60_000 });
    await engine.execute().done.catch(resultOf);
    expect(await engine.errors()).toMatchObject([{ message: expect.stringContaining('has no terminal') }]);
  });

  it('clones the first fields that its process reads', async () => {
    expect((await new Engine(cluster, { run: 'clones' }).register('clones').execute().done).status).toBe('completed');
  });

  it('goes on if a timer ends its question', async () => {
    const engine = new Engine(cluster, { run: 'counts' }).register('countsDown');
    expect((await engine.execute().done).status).toBe('completed');
  });

  it('reads the empty input to its end, also after another has done so', async () => {
    const engine = new Engine(cluster, { run: 'reads' });
    for (const name of ['a', 'b']) engine.register(name, { job: 'asksUntilEnd', timeout: 20_000 });
    expect((await engine.execute().done).status).toBe('completed');
  });

  it('fails if work that it has not awaited fails at once', async () => {
    const engine = new Engine(cluster, { run: 'forgetsFailure' }).register('forgetsFailure');
    expect((await engine.execute().done.catch(resultOf)).status).toBe('failed');
    expect(await engine.errors()).toMatchObject([{ message: 'No such table.' }]);
  });

  it('imports a file as its node has loaded it, although that has changed since', async () => {
    const engine = new Engine(cluster, { run: 'late' }).register('importsLate');
    await engine.plan();
    writeFileSync(late, `export const text = 'new';`);
    await engine.execute().done;
    expect(await messages(engine)).toEqual(['old']);
  });

  /** `muster runs` in this process, on a terminal that answers no. Resolves with the last thing that it says of the run. */
  async function here(...words: string[]): Promise<string | undefined> {
    let said = '';
    const out = (text: string): void => void (said += text);
    const terminal = {
      out,
      err: out,
      isScreen: false,
      end: new AbortController().signal,
      ask: async () => 'n',
      pause: async () => undefined,
    };
    await runs.run([...words, '--nodes', address, '--secret', lab.secretFile], terminal);
    return said.split('\n').findLast((line) => /^\w+: /.test(line));
  }
  const gated = (run: string, ...words: string[]) => here('start', jobs, '--define', 'gated', '--run', run, ...words);

  it('is resumed up to a pause that its run has not reached, and then beyond it', async () => {
    expect(await gated('gate', '--pause-before', 'last')).toBe('gate: failed second');
    expect(await gated('gate', '--mark-done', 'second')).toBe('second: marked as done');
    expect(await here('resume', 'gate')).toBe('gate: paused');
    expect(await here('resume', 'gate')).toBe('gate: completed');
  });

  it('is looked at by a command that ends without an error', async () => {
    await gated('looked', '--mark-done', 'first');
    await expect(here('log', 'looked')).resolves.toBeUndefined();
  });

  it('stays completed with --accept, and is undone without a question with --yes', async () => {
    await gated('yes', '--mark-done', 'first');
    const changed = ['--args', '{"n":1}', '--pause-before', 'second'];
    await expect(gated('yes', ...changed)).rejects.toThrow(/first has other arguments.*--changed again/);
    expect(await gated('yes', ...changed, '--changed', 'again')).toBe('yes: cancelled');
    expect(await gated('yes', '--args', '{"n":1}', '--accept', 'first')).toBe('first: accepted');
    expect(await gated('yes', ...changed)).toBe('yes: paused');
    expect(await gated('yes', '--back-to', 'first')).toBe('yes: cancelled');
    expect(await gated('yes', '--back-to', 'first', '--yes')).toBe('yes: paused');
  });

  it('is not undone by a resume for an earlier --changed again', async () => {
    await gated('once', '--changed', 'again', '--pause-before', 'second');
    const { listed } = await new Engine(cluster, { run: 'once' }).overview();
    const engine = new Engine(cluster, { run: 'once', command: listed?.command });
    await engine.register('first', { job: 'nothing', args: 'other' }).accept('first');
    await expect(here('resume', 'once', '--yes')).rejects.toThrow('Completed checkpoints have changed');
  });

  it('is refused by a command that would do less than it says, or do it elsewhere', async () => {
    await expect(gated('typo', '--back-to', 'first')).rejects.toThrow('There is no run "typo"');
    await expect(gated('typo', '--accept', 'first', '--accept=second')).rejects.toThrow('only once');
    await expect(here('cancel', 'one', 'two')).rejects.toThrow('not also "two"');
    const engine = new Engine(cluster, { run: 'there', command: [jobs, '--directory', lab.dir] });
    await engine.register('first', { job: 'nothing', args: {} }).markDone('first');
    await expect(gated('there')).rejects.toThrow(`Add --directory ${lab.dir},`);
  });

  it('is removed by a command that reads the secret from standard input', async () => {
    await gated('piped', '--mark-done', 'first');
    const command = start(lab.dir, ['runs', 'remove', 'piped', '--nodes', address, '--secret', '-']);
    command.child.stdin.end(lab.secret);
    expect(await command.ended).toBe('0 piped: removed\n');
  });

  const slowBack = (...words: string[]) =>
    codeAndText('run', jobs, '--define', 'slowBack', '--nodes', address, '--secret', lab.secretFile, ...words);

  it('does not go back in another directory than that of its run', async () => {
    const dir = project('first');
    const engine = new Engine(cluster, { run: 'moved', command: [jobs, '--directory', dir] });
    await engine.register('nothing').markDone('nothing');
    expect(await slowBack('--run', 'moved', '--back-to', 'nothing')).toContain(`Add --directory ${dir},`);
  });

  it('is not told to resume when its way back was cancelled', async () => {
    const engine = new Engine(cluster, { run: 'slowBack' }).register('nothing', { compensate: 'waits' });
    await engine.markDone('nothing');
    const command = slowBack('--back-to', 'nothing');
    await until('it waits', async () => (await messages(engine)).includes('waiting'), 60_000);
    await engine.cancel();
    expect(await command).toMatch(/cancelled\nTo finish going back, repeat this command.\n$/);
  });
});

function start(cwd: string, words: readonly string[], { env = {}, hasTerminal = false, redirect = '' } = {}) {
  const all = [withoutSpares, muster, ...words];
  const line = [process.execPath, ...all].map((word) => `'${word}'`).join(' ');
  const options = { cwd, env: { ...lab.env, ...env } };
  const child = hasTerminal
    ? spawn('script', ['-qec', line + redirect, '/dev/null'], options)
    : spawn(process.execPath, all, options);
  const ended = new Promise<string>(
    (resolve) => void child.once('close', (code) => resolve(`${code} ${command.said}`)),
  );
  const says = (text: string) => until(`it says ${text}`, () => command.said.includes(text), 60_000);
  const command = { child, said: '', ended, says };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (command.said += String(chunk)));
  return command;
}

function project(name: string): string {
  const dir = join(lab.dir, name);
  mkdirSync(dir);
  return dir;
}

describe('muster run', () => {
  it(
    'takes a module with a queue, and keeps the state of an actor at Ctrl-C, although its handler ignores its signal',
    { tags: 'long' },
    async () => {
      const dir = project('actor');
      const first = start(dir, ['run', withActor]);
      await first.says('count 1');
      await until('the handler runs', () => existsSync(join(dir, 'began')));
      first.child.kill('SIGINT');
      await first.ended;
      expect(await start(dir, ['run', withActor]).ended).toMatch(/^0 .*count 2/s);
    },
  );

  it(
    'continues from another directory after a kill, with each line once, while other commands look on',
    { tags: 'long' },
    async () => {
      const dir = project('killed');
      const first = start(dir, ['run', jobs, '--define', 'blocking']);
      await first.says('shown');
      expect(readFileSync(join(dir, '.muster', '.gitignore'), 'utf8')).toBe('*\n');
      writeFileSync(join(dir, 'last'), '');
      await until('its command has printed', () => existsSync(join(dir, 'said')), 60_000);
      first.child.kill('SIGKILL');
      await first.ended;
      writeFileSync(join(dir, 'go'), '');

      const second = start(lab.dir, ['runs', 'resume', 'blocking', '--data', 'killed/.muster']);
      await second.says('waiting');
      const watcher = start(dir, ['runs', 'watch', 'blocking']);
      const follower = start(dir, ['runs', 'log', 'blocking', '--follow']);
      expect(await codeAndText('run', jobs, '--define', 'blocking', '--data', join(dir, '.muster'))).toMatch(
        /^2 .*another command/,
      );
      await watcher.says('running');
      await follower.says('waiting');
      writeFileSync(join(dir, 'finish'), '');
      expect(await second.ended).toMatch(/^0 [^]*blocking: completed\n$/);
      expect(await watcher.ended).toMatch(/^0 [^]*100 % {2}completed/);
      const log = await follower.ended;
      expect(log.match(/(?<=: )\w+$/gm)).toEqual(['dropping', 'shown', 'last', 'waiting', 'finished']);
    },
  );

  it('logs what a checkpoint and its commands print, in order, neither prints nor stores a secret, and ends despite a timer', async () => {
    const dir = project('secrets');
    const words = ['run', jobs, '--define', 'printing', '--secrets', 'TOKEN'];
    const said = await start(dir, words, { env: { TOKEN: 'open sesame' } }).ended;
    expect(said.match(/(?<=on local: ).*/g)).toEqual([
      ...['console ***', 'sync ***', 'again', 'between TOKEN=***', 'async ***'],
      expect.stringContaining('refused cause=wrong ***'),
    ]);
    const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
    expect(files.filter(({ parentPath, name }) => readFileSync(join(parentPath, name)).includes('sesame'))).toEqual([]);
    vi.stubEnv('TOKEN', undefined);
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(await codeAndText(...words, '--data', join(dir, '.muster'))).toMatch(/^2 .*set TOKEN/);
  });

  it('hides a secret that nobody catches, says how to continue, and names the module that a removal lacks', async () => {
    const dir = project('rejects');
    const module = join(dir, 'steps.mjs');
    writeFileSync(module, `export * from ${JSON.stringify(jobs)};`);
    const words = ['run', module, '--define', 'rejecting', '--secrets', 'TOKEN', '--data', 'my runs'];
    const said = await start(dir, words, { env: { TOKEN: 'open sesame' } }).ended;
    expect(said).not.toContain('sesame');
    expect(said).toContain(`To continue: muster runs resume rejecting --data '${join(dir, 'my runs')}'\n`);
    rmSync(module);
    expect(await codeAndText('runs', 'remove', 'rejecting', '--data', join(dir, 'my runs'))).toContain(
      `${module} is gone`,
    );
  });

  it.skipIf(lacks('script', 'apt-get install bsdutils'))(
    'asks on a terminal before it undoes a checkpoint, also if its output goes elsewhere, goes back with the earlier arguments, and removes a run with its snapshots',
    { tags: 'long' },
    async () => {
      const dir = project('asks');
      for (const name of ['data', 'finish']) writeFileSync(join(dir, name), '');
      const words = (text: string) => ['run', jobs, '--define', 'appending', '--args', JSON.stringify({ text })];
      const answer = async (all: string[], text: string, redirect = ''): Promise<string[]> => {
        const command = start(dir, all, { hasTerminal: true, redirect });
        await command.says('Go on?');
        command.child.stdin.write(`${text}\n`);
        return [(await command.ended).slice(0, 1), readFileSync(join(dir, 'data'), 'utf8')];
      };
      expect(await start(dir, words('c')).ended).toMatch(/^0 /);
      const back = ['run', jobs, '--define', 'appending', '--back-to', 'waits'];
      expect([
        await answer(back, '', ' < /dev/tty > /dev/null 2>&1'),
        await answer([...words('b'), '--changed=again'], 'y'),
      ]).toEqual([
        ['1', 'c'],
        ['0', 'b'],
      ]);
      expect(await start(lab.dir, ['runs', 'remove', '--older-than', '0s', '--data', 'asks/.muster']).ended).toBe(
        '0 appending: removed\n',
      );
      expect(readdirSync(dir).toSorted()).toEqual(['.muster', 'data', 'finish']);
    },
  );
});

it('A workflow inside a job knows that its failed attempt has ended, and compensates it without waiting', async () => {
  const module = join(lab.dir, 'inside.mjs');
  const source = `import { Engine } from ${JSON.stringify(engineIndex)};
    import { checkpoint } from ${JSON.stringify(engineJobs)};
    export { runs } from ${JSON.stringify(engineJobs)};
    export const broken = checkpoint(async () => { throw new Error('away'); });
    export const refund = checkpoint(async (_, ctx) => ctx.log('refunded'));
    export async function fulfil(_, ctx) {
      const handle = new Engine(ctx.cluster, { run: 'inside' }).register('broken', { compensate: 'refund' }).execute();
      const lines = [];
      handle.on('line', ({ message }) => lines.push(message));
      await handle.done.catch(() => {});
      return lines;
    }`;
  writeFileSync(module, source);
  const cluster = await lab.cluster([(await lab.node('inside', { jobs: module })).address]);
  expect([await cluster.call('fulfil'), await cluster.call('fulfil')]).toEqual([['away'], ['refunded', 'away']]);
});

it('`muster run` says nothing of the state that a service keeps in the same project', () => {
  const cwd = join(lab.dir, 'beside-service');
  mkdirSync(join(cwd, '.muster/state/snapshots'), { recursive: true });
  writeFileSync(join(cwd, '.muster/state/snapshots/cart.snapshot'), '');
  writeFileSync(join(cwd, 'package.json'), '{}');
  const source = `import { checkpoint, defineRun } from ${JSON.stringify(engineJobs)};
    export { runs } from ${JSON.stringify(engineJobs)};
    export const build = checkpoint(() => {});
    export const release = defineRun((engine) => void engine.register('build'));`;
  writeFileSync(join(cwd, 'release.mjs'), source);
  const { status, stderr } = spawnSync(process.execPath, [muster, 'run', 'release.mjs', '--plan'], { cwd });
  expect([status, String(stderr)]).toEqual([0, expect.not.stringContaining('Cluster.start')]);
});
