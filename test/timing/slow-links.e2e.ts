import { Child, Machines, NodeProcess } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { lacksMachines } from '../harness/machines.ts';

const pathOf = (file: string): string => fileURLToPath(new URL(file, import.meta.url));

describe.skipIf(lacksMachines)('Over a link with a latency and a bandwidth', () => {
  let lab: Lab;
  let machines: Machines;
  let node: NodeProcess;

  beforeAll(async () => {
    lab = new Lab({ timeouts: 'real' });
    machines = Machines.open(['node', 'service']);
    node = await new NodeProcess({
      id: 'distant',
      jobs: pathOf('../fixtures/jobs/slow-links.mjs'),
      secretFile: lab.secretFile,
      dataDir: join(lab.dir, 'data'),
      env: lab.env,
      args: ['--listen', `ws://${machines.address('node')}:7101`, '--plaintext'],
      within: machines.within('node'),
    }).ready();
    lab.known.add(node.reaper ?? 0);
  });

  afterAll(async () => {
    node.signal('SIGTERM');
    await node.gone('the node');
    await lab.close();
    await machines.close();
  });

  /** What a service on the other machine measures. */
  async function measured<T>(): Promise<T> {
    const program = [pathOf('../fixtures/cluster/distant-service.mjs'), node.address, lab.secret];
    const [command, words] = machines.within('service')(process.execPath, program);
    const service = new Child(spawn(command, words, { env: lab.env, stdio: ['ignore', 'pipe', 'inherit'] }));
    await service.gone('the service', 40_000);
    return JSON.parse(service.output) as T;
  }

  it('with 1 MB/s and 80 ms there and back, a call beside four busy streams takes at most five round trips', async () => {
    const roundTrip = 80;
    await machines.shape('node', { delay: roundTrip / 2, rate: 1_000_000 });
    const { times, read } = await measured<{ times: number[]; read: number }>();
    const sorted = times.toSorted((a, b) => a - b);
    expect(sorted[Math.floor(sorted.length / 2)]).toBeLessThan(5 * roundTrip);
    expect(sorted.at(-1)).toBeLessThan(1_000);
    expect(read).toBeGreaterThan(500);
  });
});
