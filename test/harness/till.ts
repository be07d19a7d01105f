import { freePort } from '@muster/rigs/servers';
import { processesWith, type Child } from '@muster/testkit/chaos';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { spawnNode } from './child.ts';
import { installMuster } from './installed.ts';
import { root } from './root.ts';
import { until } from './wait.ts';

export interface TillSweep {
  /** A folder of `fixtures/till/bugs`. Default: the correct service. */
  readonly bug?: string;
  readonly cluster?: 'start' | 'local' | 'connect';
  /** Sweeps `script.mjs` in place of the server. */
  readonly isScript?: boolean;
  /** Texts that replace files of the till, by name. */
  readonly files?: Readonly<Record<string, string>>;
  /** More flags of `muster chaos`. */
  readonly flags?: readonly string[];
  /** Presses Ctrl-C when the output matches. */
  readonly stopAt?: RegExp;
}

/** The flags that choose where the node of `Cluster.start` runs. */
export const kindsOfNode = [
  ['the node inside the service', []],
  ['--node-arg', ['--node-arg=--set=lease=60000']],
] as const;

const till = join(root, 'test/fixtures/till');

/** Installs Muster for a test file. The result runs `muster chaos` on a copy of the till, and checks that no process is left. */
export function tillSweeper(...missingPackages: string[]) {
  const project = mkdtempSync(join(tmpdir(), 'muster-till-'));
  const commands: Child[] = [];
  installMuster(project);
  for (const name of missingPackages) rmSync(join(project, 'node_modules', name));
  afterAll(async () => {
    await Promise.all(commands.map((command) => (command.signal('SIGTERM'), command.ended)));
    rmSync(project, { recursive: true, force: true });
  });

  return async ({ bug, cluster = 'start', isScript = false, flags = [], files = {}, stopAt }: TillSweep) => {
    const cwd = mkdtempSync(join(project, 'till-'));
    for (const to of [cwd, join(cwd, 'correct')]) cpSync(join(till, 'correct'), to, { recursive: true });
    if (bug !== undefined) cpSync(join(till, 'bugs', bug), cwd, { recursive: true });
    for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
    const env = { ...process.env, CLUSTER: cluster, DATA: join(cwd, 'data'), PORT: String(await freePort()) };
    mkdirSync(env.DATA);
    const words = [
      ['chaos', '--check', 'node check.mjs', '--reset', 'rm -rf data/*'],
      cluster === 'connect' ? ['--jobs', 'jobs.mjs'] : [],
      isScript ? [] : ['--load', 'sh load.sh'],
      flags,
      ['--', 'node', isScript ? 'script.mjs' : 'server.mjs'],
    ];
    const command = spawnNode([join(project, 'node_modules/.bin/muster'), ...words.flat()], { cwd, env });
    commands.push(command);
    await until('the sweep has gone far enough', () => command.ending ?? stopAt?.test(command.output), Infinity);
    command.signal('SIGINT');
    const { code, at } = await command.ended;
    await until('the sweep has left no process', () => processesWith(`DATA=${env.DATA}`).length === 0, 60_000);
    return { code, cwd, env, output: command.output, errors: command.errors, ms: at - command.begun };
  };
}
