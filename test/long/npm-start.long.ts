import { Child, isAlive } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { leavesNothing, nodesOf } from '../harness/demo.ts';
import { Lab, withoutSpares } from '../harness/lab.ts';
import { root } from '../harness/pages.ts';
import { until, within } from '../harness/wait.ts';

const lab = new Lab();
const started: Child[] = [];
afterAll(() => {
  for (const child of started) if (child.ending === undefined) child.signal('SIGKILL');
  return lab.close();
});

describe('The demo', () => {
  it.each([
    ['npm start', 'SIGTERM', 2, ['npm', 'start', '--']],
    ['its script', 'SIGHUP', 1, [process.execPath, 'scripts/run.mjs', 'start']],
  ] as const)('that %s has started ends when that gets %s', async (_, signal, count, [command, ...words]) => {
    const data = join(lab.dir, 'few.ndjson');
    writeFileSync(data, '{"sku":"A","name":"lamp","price":4}\n');
    const all = [...words, '--data', data, '--key', 'sku', '--nodes', String(count), '--no-kill', '--keep'];
    // From Node 22 on, npm keeps its code in the temporary directory, which has to be empty at the end.
    const env = { ...lab.env, NODE_DISABLE_COMPILE_CACHE: '1', MUSTER_BUILT: '1', NODE_OPTIONS: withoutSpares };
    const script = new Child(spawn(command, all, { cwd: root, env, stdio: ['ignore', 'pipe', 'pipe'] }));
    started.push(script);
    await until('it stays up', () => /Ctrl-C here ends them/.test(script.output), 150_000);
    const nodes = nodesOf(lab, script);
    expect(nodes).toHaveLength(count);
    script.signal(signal);
    await within('it has ended', 30_000, script.ended);
    expect(nodes.filter(({ pid }) => isAlive(pid))).toEqual([]);
    await leavesNothing(lab);
  });
});
