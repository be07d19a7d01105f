import { Child, Machines, throughout, until } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { lacksMachines } from '../harness/machines.ts';

/** Sends back what it gets, byte by byte; a message of more than one byte asks for so many. */
const answers = `
  require('node:net').createServer((socket) => {
    socket.setNoDelay(true).on('error', () => {});
    socket.on('data', (data) => socket.write(data.length === 1 ? data : Buffer.alloc(Number(data))));
  }).listen(7000, () => console.log('ready'))`;

/** Connects by name, and prints milliseconds: of a connection, of a byte there and back, and of 500,000 bytes. */
const asks = `
  const socket = require('node:net').connect(7000, 'a.internal').setNoDelay(true);
  const times = [];
  let began = performance.now();
  let left = 0;
  const next = (request, size) => (socket.write(request), (left = size));
  socket.on('connect', () => next('1', 1));
  socket.on('data', ({ length }) => {
    if ((left -= length) > 0) return;
    times.push(performance.now() - began);
    began = performance.now();
    if (times.length === 1) next('2', 1);
    else if (times.length === 2) next('500000', 500000);
    else console.log(JSON.stringify(times)), socket.destroy();
  });`;

describe.skipIf(lacksMachines)('Between two machines', () => {
  let machines: Machines;
  let server: Child;

  beforeAll(async () => {
    machines = Machines.open(['a', 'b']);
    server = run('a', answers);
    await until('the server listens', () => server.output !== '');
  });

  afterAll(async () => {
    server.signal('SIGKILL');
    await server.gone('the server');
    await machines.close();
  });

  function run(name: string, program: string): Child {
    const [command, words] = machines.within(name)(process.execPath, ['-e', program]);
    return new Child(spawn(command, words, { stdio: ['ignore', 'pipe', 'inherit'] }));
  }

  async function measure(): Promise<{ connected: number; answered: number; received: number }> {
    const client = run('b', asks);
    await client.gone('the client');
    const [connected = 0, answered = 0, received = 0] = JSON.parse(client.output) as number[];
    return { connected, answered, received };
  }

  it('a byte takes at least the delay that was asked for, each way', async () => {
    await machines.shape('a', { delay: 40 });
    const { connected, answered } = await measure();
    expect(connected).toBeGreaterThanOrEqual(155);
    expect(answered).toBeGreaterThanOrEqual(78);
  });

  it('half a megabyte takes at least 0.4 s at one megabyte per second', async () => {
    await machines.shape('a', { rate: 1_000_000 });
    const { received } = await measure();
    expect(received).toBeGreaterThan(400);
  });

  it('nothing passes while one direction is cut, and everything after it', async () => {
    await machines.shape('a', {});
    const restore = machines.cut('a', 'out');
    const client = run('b', asks);
    await throughout('the client gets nothing', 500, () => client.output === '');
    restore();
    await client.gone('the client');
    expect(JSON.parse(client.output)).toHaveLength(3);
  });
});
