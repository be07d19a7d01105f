import { rounds } from '@muster/rexi/testing';
import { freePort } from '@muster/rigs/servers';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, it } from 'vitest';
import { spawnNode } from '../harness/child.ts';
import { installMuster } from '../harness/installed.ts';
import { root } from '../harness/root.ts';

const sweeps = rounds(2);
const projects = mkdtempSync(join(tmpdir(), 'muster-sweeps-'));
afterAll(() => rmSync(projects, { recursive: true, force: true }));
cpSync(join(root, 'examples'), projects, { recursive: true, verbatimSymlinks: true });
cpSync(join(root, 'test/fixtures/shop'), join(projects, 'shop'), { recursive: true });
writeFileSync(join(projects, 'shop/ledger'), '');
installMuster(projects);
// A sweep starts dozens of processes, and each would start a compiler.
for (const name of ['uploads', 'counter'])
  execFileSync(process.execPath, [
    join(root, 'node_modules/typescript-native/bin/tsc'),
    '--noCheck',
    '-p',
    join(projects, name),
  ]);

// Root has control groups, which find what an ordinary user's nodes might miss.
const user = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined;
if (user) execFileSync('chown', ['-hR', `${user.uid}:${user.gid}`, projects]);

// Each request to the shop needs an answer of every node, so the sweep rightly fails it while one is away.
const ofShop = ['--skip', 'rolling-restart,remove-node', '--check', '! sort ledger | uniq -d | grep .'];
const services = [
  ['log-search', '/search?q=error', ['--', 'node', 'service.js']],
  ['uploads', '/uploads -d text', ['--', 'node', 'dist/service.js']],
  ['counter', '/home -d 1', ['--jobs', 'dist/jobs.js', '--', 'node', 'dist/service.js']],
  ['shop', '/', ['--jobs', 'jobs.mjs', ...ofShop, '--', 'node', 'server.mjs']],
] as const;

// Side by side, they keep the machine busy for each other.
describe.concurrent(`As an ordinary user, ${sweeps} whole sweeps in a row pass`, { timeout: sweeps * 600_000 }, () => {
  it.for(services)('the service %s', async ([name, request, words], { expect, onTestFinished }) => {
    const muster = [
      join(projects, 'node_modules/.bin/muster'),
      'chaos',
      '--load',
      `curl -fsS http://127.0.0.1:$PORT${request}`,
    ];
    const cwd = join(projects, name);
    for (let round = 1; round <= sweeps; round += 1) {
      const env = { PATH: process.env['PATH'], HOME: cwd, PORT: String(await freePort()), LEDGER: join(cwd, 'ledger') };
      const command = spawnNode([...muster, ...words], { cwd, env, ...user });
      onTestFinished(() => void command.signal('SIGTERM'));
      const { code, at } = await command.ended;
      console.log(`${name}, sweep ${round}, ${Math.round((at - command.begun) / 1_000)} s:\n${command.output}`);
      expect({ round, code, errors: command.errors }).toEqual({ round, code: 0, errors: '' });
    }
  });
});
