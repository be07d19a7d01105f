import { Child, isAlive } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { closeSync, constants, openSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { lacks, freePort } from '@muster/rigs/servers';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { muster } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/pages.ts';
import { moduleWith } from '../harness/queues.ts';
import { failureOf, until } from '../harness/wait.ts';
import { command } from '../harness/worker.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

const jobs = join(root, 'test/fixtures/jobs/exits-on-signals.mjs');
const commands = {
  muster: `node "${join(root, 'lib/cli/bin/muster.js')}"`,
  objects: `node "${join(root, 'lib/store/bin/muster-objects.js')}"`,
  worker: (id: string, module = jobs): string => `node "${command}" --id ${id} --jobs "${module}" --spares 0 --inline`,
};
const secret = `--secret "${lab.secretFile}"`;

/** Runs a line of bash. All that it starts ends with the test. */
function bash(line: string): { readonly child: Child; readonly type: (text: string) => void } {
  const shell = spawn('bash', ['-c', line], { cwd: lab.dir, env: lab.env, detached: true });
  onTestFinished(() => {
    try {
      process.kill(-Number(shell.pid), 'SIGKILL');
    } catch {
      // All have ended.
    }
  });
  return { child: new Child(shell), type: (text) => void shell.stdin.write(text) };
}

async function addressOf(child: Child): Promise<string> {
  const address = (): string | undefined => /wss?:\/\/[\d.]+:\d+\b/.exec(child.output)?.[0];
  await until('it tells its address', () => address() !== undefined, 60_000);
  return String(address());
}

/** A pipe whose reader passes on the lines up to one that matches, and then only holds it. */
function unread(last: string): string {
  return `>(while read -r line; do echo "$line"; [[ $line == *${last}* ]] && exec sleep 100; done)`;
}

/** Fills any pipe with history. Returns the node's PID. */
async function callOften(address: string): Promise<number> {
  const cluster = await lab.cluster([address]);
  // Its exit makes a shared pipe blocking.
  await failureOf(cluster.call('endExecutor'));
  let pid;
  for (let call = 1; call <= 1_000; call += 1) pid = await cluster.call('pid', undefined, { timeout: 20_000 });
  await cluster.close();
  return Number(pid);
}

describe('A node whose output nobody takes any more', () => {
  it('ends when it crashes with lines that wait', async () => {
    const { child } = bash(`exec ${commands.worker('a')} ${secret} --json-fd 3 3> ${unread('ready')}`);
    const cluster = await lab.cluster([await addressOf(child)]);
    await failureOf(cluster.call('lastWords', undefined, { timeout: 1_000 }));
    await until('it has ended', () => !isAlive(child.pid), 30_000);
    await cluster.close();
  });

  it('goes on serving if its history shares the pipe of the log', async () => {
    const { child } = bash(`exec ${commands.worker('b')} ${secret} --json > ${unread('ready')} 2>&1`);
    expect(await callOften(await addressOf(child))).toBe(child.pid);
  });

  it('keeps no more than 4 MiB of its history', { tags: 'long' }, async () => {
    const reader = '>(read -r line; echo "$line"; until [ -e go ]; do sleep 0.05; done; exec cat)';
    const { child } = bash(`exec ${commands.worker('d')} ${secret} --json > ${reader}`);
    const cluster = await lab.cluster([await addressOf(child)]);
    // About 7 MB.
    for (let round = 1; round <= 150; round += 1)
      await Promise.all(Array.from({ length: 300 }, () => cluster.call('pid')));
    await cluster.close();
    writeFileSync(join(lab.dir, 'go'), '');
    await until('the reader has caught up', () => child.output.length > 2 ** 22, 30_000);
    child.signal('SIGHUP');
    await until('a later line is read', () => child.output.includes('jobs-reloaded'), 30_000);
    expect(child.output.length).toBeLessThan(2 ** 22 + 2 ** 18);
  });

  it.skipIf(lacks('script', 'apt-get install bsdutils'))('serves after Ctrl-S, and ends at SIGTERM', async () => {
    const { child, type } = bash(
      `exec script --quiet --command 'exec ${commands.worker('c')} ${secret} --json' /dev/null`,
    );
    const address = await addressOf(child);
    type('\x13');
    const pid = await callOften(address);
    expect(child.output.split('\n').length).toBeLessThan(1_000);
    process.kill(pid, 'SIGTERM');
    await until('the node has ended', () => !isAlive(pid), 30_000);
  });
});

it('muster dev ends at SIGTERM although nobody takes its output', { tags: 'long' }, async () => {
  const dev = `${commands.muster} dev "${jobs}" ${secret} --count 1 --port ${await freePort()}`;
  const { child } = bash(`exec ${dev} > ${unread('Dashboard')} 2>&1`);
  const address = await addressOf(child);
  await until('its reader has stopped', () => child.output.includes('Dashboard'), 60_000);
  const cluster = await lab.cluster([address]);
  for (let call = 1; call <= 200; call += 1) {
    const failure = await failureOf(cluster.call('failAtLength', undefined, { timeout: 30_000 }));
    expect(failure.code).toBe('job_failed');
  }
  await cluster.close();
  child.signal('SIGTERM');
  await until('it has ended', () => !isAlive(child.pid), 30_000);
});

it('muster call does not report success if a signal cuts its output off', async () => {
  const address = await addressOf(bash(`exec ${commands.worker('h')} ${secret}`).child);
  const call = `${commands.muster} call large --nodes ${address} ${secret}`;
  const { child, type } = bash(
    `${call} > >(head -c 1 > /dev/null; echo begun; exec sleep 100) & read -r; kill $!; wait $!; echo "code $?"`,
  );
  await until('it has begun to print', () => child.output.includes('begun'), 60_000);
  type('\n');
  await until('it has ended', () => child.output.includes('code'), 30_000);
  expect(child.output).toContain('code 1\n');
});

it('muster actors import says that it cannot take a pipe', async () => {
  const { child } = bash(`exec ${commands.muster} actors import <(echo) --logs imported`);
  expect(await child.gone('the command', 60_000)).toMatchObject({ code: 2 });
  expect(child.errors).toContain('Write it to a file first.');
});

describe('A secret that comes through a pipe', () => {
  const lines = {
    'muster-worker': `exec ${commands.worker('e')} --secret PIPE`,
    'muster-objects': `exec ${commands.objects} --secret PIPE`,
    muster: `exec ${commands.muster} dev "${jobs}" --secret PIPE`,
    'muster with MUSTER_SECRET_FILE': `MUSTER_SECRET_FILE=PIPE exec ${commands.muster} ps --nodes ws://127.0.0.1:1`,
  };

  it.each(Object.entries(lines))('does not make %s deaf to SIGTERM while it waits', async (name, line) => {
    const pipe = join(lab.dir, name.replaceAll(' ', '-'));
    const { child } = bash(`mkfifo -m 600 PIPE; ${line}`.replaceAll('PIPE', `"${pipe}"`));
    const hasReader = (): boolean => {
      try {
        const fd = openSync(pipe, constants.O_WRONLY | constants.O_NONBLOCK);
        onTestFinished(() => closeSync(fd));
        return true;
      } catch {
        return false;
      }
    };
    await until('it reads the pipe', hasReader, 60_000);
    child.signal('SIGTERM');
    expect(await child.gone('the command', 30_000)).toMatchObject({ signal: 'SIGTERM' });
  });

  it('as standard input lets SIGTERM end muster before, and in order afterwards', { tags: 'long' }, async () => {
    const dev = `exec ${commands.muster} dev "${jobs}" --count 1 --port ${await freePort()} --secret -`;
    // More than a pipe holds, so the command reads once it is written.
    const waiting = bash(`${dev} < <(printf '%200000s' ''; echo written >&2; exec sleep 100)`).child;
    await until('it reads', () => waiting.errors.includes('written'), 60_000);
    waiting.signal('SIGTERM');
    await until('it has ended', () => !isAlive(waiting.pid), 30_000);
    const { child } = bash(`${dev} < "${lab.secretFile}"`);
    await addressOf(child);
    expect(child.output).toContain('], secret })');
    child.signal('SIGTERM');
    expect(await child.gone('the command', 30_000)).toMatchObject({ code: 0 });
  });

  it('as a descriptor is not offered to others by muster dev', async () => {
    const dev = `${commands.muster} dev "${jobs}" --count 1 --port ${await freePort()}`;
    const { child } = bash(`exec ${dev} --secret /dev/stdin < "${lab.secretFile}"`);
    await addressOf(child);
    expect(child.output).toContain('], secret })');
  });

  it('may be the description of a store', async () => {
    const { child } = bash(
      `exec ${commands.worker('g')} ${secret} --snapshots <(echo '{"kind":"file","directory":"kept"}')`,
    );
    const cluster = await lab.cluster([await addressOf(child)]);
    expect(await cluster.actor('counter', 'a').call('add')).toBe(1);
    await cluster.close();
    child.signal('SIGTERM');
    await child.gone('the node', 60_000);
    expect(readdirSync(join(lab.dir, 'kept'))).not.toEqual([]);
  });

  it('may be a key of TLS, also for the runner of queues and for a command', async () => {
    await muster('certs', join(lab.dir, 'certs'), '--node', 'f', '--coordinator', 'coordinator');
    const piped = (option: string, id: string): string =>
      `--${option}-cert <(cat certs/${id}.pem) --${option}-key=<(cat certs/${id}.key)`;
    const shared = `--secret <(cat "${lab.secretFile}") --tls-ca <(cat certs/ca.pem)`;
    const worker = commands.worker('f', moduleWith(lab, { work: {} }));
    const { child } = bash(
      `exec ${worker} --peers none ${shared} ${piped('tls', 'f')} ${piped('runner', 'coordinator')}`,
    );
    const address = await addressOf(child);
    const [ca = '', cert = '', key = ''] = ['ca.pem', 'coordinator.pem', 'coordinator.key'].map((name) =>
      join(lab.dir, 'certs', name),
    );
    const cluster = await lab.cluster([address], { tls: { ca, cert, key } });
    const work = cluster.queue('work');
    expect(await work.result((await work.add('echo', 'queued')).id)).toBe('queued');
    await cluster.close();
    const call = bash(
      `${commands.muster} call echo '"called"' --nodes ${address} ${shared} ${piped('tls', 'coordinator')}`,
    );
    expect(await call.child.gone('the command', 60_000)).toMatchObject({ code: 0 });
    expect([call.child.output, call.child.errors]).toEqual([expect.stringContaining('called'), '']);
  });
});
