import { Child } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { lacks } from '@muster/rigs/servers';
import { installMuster } from '../harness/installed.ts';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/root.ts';
import { skipsFor } from '../harness/skips.ts';
import { until, within } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
const programs: Child[] = [];
afterAll(() => {
  for (const program of programs) program.signal('SIGKILL');
  return lab.close();
});

const lacksClient = !existsSync(join(root, 'node_modules/kafkajs')) && 'The package kafkajs is missing: npm ci.';

describe.skipIf(lacks('kcat') || skipsFor(lacksClient))("The example kafka, on librdkafka's mock cluster,", () => {
  const cwd = join(lab.dir, 'kafka');
  let brokers: string | undefined;

  beforeAll(async () => {
    cpSync(join(root, 'examples/kafka'), cwd, { recursive: true });
    installMuster(cwd);
    // The mock replaces the address, and ends with its standard input.
    const mock = new Child(spawn('kcat', ['-P', '-t', 'idle', '-b', '127.0.0.1:1', '-X', 'test.mock.num.brokers=1']));
    programs.push(mock);
    const address = (): string | undefined => /replaced with (127\.0\.0\.1:\d+)\s/.exec(mock.errors)?.[1];
    await until('the mock cluster listens', () => address() !== undefined);
    brokers = address();
  });

  async function outputOf(...args: string[]): Promise<string> {
    const program = new Child(spawn(process.execPath, args, { cwd, env: { ...lab.env, BROKERS: brokers } }));
    programs.push(program);
    const { code } = await within('the program has ended', 180_000, program.ended);
    expect(code, program.output + program.errors).toBe(0);
    return program.output;
  }

  it('reads the orders that it has sent', async () => {
    expect(await outputOf('main.js')).toBe('tea\nmilk\nbread\n');
  });

  it('passes the events suite and its own tests', async () => {
    expect(await outputOf('--test-reporter=tap', 'kafka-events.test.js')).toMatch(/^# pass [1-9]\d+\n# fail 0$/m);
  });
});
