import { once } from 'node:events';
import type { AddressInfo, Socket } from 'node:net';
import { connect, createServer } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { Random } from '../../simulation/random.ts';
import { descriptorsOf } from '../process/machine.ts';
import { until } from '../process/wait.ts';
import { linkFaultKinds, scheduleOf } from './link-fault.ts';
import { Proxy } from './proxy.ts';
import { Wire } from './wire.ts';

const ends: (() => unknown)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0).toReversed()) await end();
});

interface Pair {
  readonly proxy: Proxy;
  readonly near: Socket;
  /** The bytes that the far end has received. */
  readonly heard: () => string;
  readonly lost: () => boolean;
  /** Sends from the far end. The next two members: what the near end has received, and whether the far end's socket is closed. */
  readonly answer: (text: string) => void;
  readonly answers: () => string;
  readonly farLost: () => boolean;
}

async function pair(): Promise<Pair> {
  let heard = '';
  let answers = '';
  let far: Socket | undefined;
  const server = createServer((socket) => {
    far = socket;
    socket.on('error', () => undefined).on('data', (data) => (heard += String(data)));
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const proxy = await Proxy.open({ seed: 1 });
  proxy.target = (server.address() as AddressInfo).port;
  const near = connect(proxy.port, '127.0.0.1');
  let lost = false;
  near.on('error', () => (lost = true)).on('close', () => (lost = true));
  near.on('data', (data) => (answers += String(data)));
  ends.push(
    () => server.close(),
    () => proxy.close(),
    () => near.destroy(),
  );
  near.write('hello ');
  await until('the far end hears', () => heard === 'hello ');
  return {
    proxy,
    near,
    heard: () => heard,
    lost: () => lost,
    answer: (text) => far?.write(text),
    answers: () => answers,
    farLost: () => far?.destroyed === true,
  };
}

describe('A proxy', () => {
  it('forwards held data in order when it is released', async () => {
    const { proxy, near, heard } = await pair();
    const heal = proxy.fault({ kind: 'hold' });
    near.write('one ');
    near.write('two');
    await until('both wait', () => proxy.wires[0]?.heldBytes('up') === 7);
    expect(heard()).toBe('hello ');
    heal();
    await until('both are there', () => heard() === 'hello one two');
    expect([...proxy.fired]).toEqual(['hold']);
  });

  it('resets the connection at any byte', async () => {
    const { proxy, near, heard, lost } = await pair();
    proxy.fault({ kind: 'reset', after: 3, direction: 'up' });
    near.write('abcdef');
    await until('the link is over', lost);
    expect('hello abc'.startsWith(heard())).toBe(true);
    expect([...proxy.fired]).toEqual(['reset']);
  });

  it('flips exactly one bit', async () => {
    const { proxy, near, heard } = await pair();
    proxy.fault({ kind: 'corrupt', after: 2, direction: 'up' });
    near.write('00000');
    await until('all has come', () => heard().length === 11);
    expect(heard()).toMatch(/^hello 00[^0]00$/);
  });

  it('sends recorded bytes again', async () => {
    const { proxy, near, heard } = await pair();
    proxy.fault({ kind: 'replay', bytes: 3, after: 1_500, direction: 'up' });
    near.write('abc');
    await until('they come twice', () => heard() === 'hello abcabc');
    expect([...proxy.fired]).toEqual(['replay']);
  });

  it('forwards delayed slices without loss', async () => {
    const { proxy, near, heard } = await pair();
    proxy.fault({ kind: 'slice', bytes: 1 });
    proxy.fault({ kind: 'latency', delay: 20, jitter: 10 });
    for (const word of ['ab', 'cd', 'ef']) near.write(word);
    await until('all has come', () => heard() === 'hello abcdef');
    expect([...proxy.fired].sort()).toEqual(['latency', 'slice']);
  });

  it('limits the rate', async () => {
    const { proxy, near, heard } = await pair();
    proxy.fault({ kind: 'bandwidth', rate: 10_000, direction: 'up' });
    const began = performance.now();
    near.write('x'.repeat(1_500));
    await until('all has come', () => heard().length === 1_506);
    expect(performance.now() - began).toBeGreaterThan(100);
    expect([...proxy.fired]).toEqual(['bandwidth']);
  });

  it('drops everything for a while, and then resets the connection', async () => {
    const { proxy, near, heard, lost } = await pair();
    proxy.fault({ kind: 'timeout', after: 1_500 });
    near.write('nobody hears this');
    await until('the link is over', lost);
    expect(heard()).toBe('hello ');
    expect([...proxy.fired].sort()).toEqual(['black-hole', 'reset']);
  });

  it('closes a half-open connection for one end only, and drops what the other end sends', async () => {
    const { proxy, near, heard, lost, farLost } = await pair();
    proxy.fault({ kind: 'half-open', told: 'far' });
    await until('the far end knows', farLost);
    near.write('nobody hears this');
    await until('it is lost', () => proxy.fired.has('black-hole'));
    expect([heard(), lost()]).toEqual(['hello ', false]);
  });

  it('affects one direction without the other', async () => {
    const { proxy, near, heard, answer, answers } = await pair();
    proxy.fault({ kind: 'hold', direction: 'up' });
    near.write('held');
    await until('it waits', () => proxy.wires[0]?.heldBytes('up') === 4);
    answer('passes');
    await until('the answer is there', () => answers() === 'passes');
    expect(heard()).toBe('hello ');
  });

  it('plays a schedule, and logs the faults and their effects', async () => {
    const { proxy, near, heard } = await pair();
    proxy.play([
      { at: 0, fault: { kind: 'hold', direction: 'up' }, ms: 1_500 },
      { at: 3_000, fault: { kind: 'corrupt', after: 0, direction: 'up' } },
    ]);
    await until('the first has begun', () => proxy.log.some(({ event }) => event === 'fault'));
    near.write('one ');
    await until('it is over', () => heard() === 'hello one ');
    await until('the second has begun', () => proxy.log.filter(({ event }) => event === 'fault').length === 2);
    near.write('0');
    await until('all has come', () => heard().length === 11);
    expect(heard()).not.toBe('hello one 0');
    const told = proxy.log.map(({ event, kind, bytes }) => [event, kind, bytes].filter(Boolean).join(' '));
    expect(told).toEqual(['opened', 'fault', 'fired hold 4', 'healed', 'fault', 'fired corrupt 1']);
  });

  it('resets at once, even if the peer reads nothing', async () => {
    const { proxy, near } = await pair();
    const error = once(near, 'error') as Promise<[NodeJS.ErrnoException]>;
    proxy.cut();
    expect((await error)[0].code).toBe('ECONNRESET');
  });

  it('also closes a socket that is just ending, because an open one would make the process spin at its end', async () => {
    const server = createServer((socket) => socket.on('error', () => undefined).resume());
    server.listen(0, '127.0.0.1');
    ends.push(() => server.close());
    await once(server, 'listening');
    const before = descriptorsOf(process.pid) ?? 0;
    const dial = (): Socket => connect((server.address() as AddressInfo).port, '127.0.0.1');
    for (let i = 0; i < 8; i += 1) {
      const [near, far] = [dial(), dial()];
      const wire = new Wire(near, far);
      await Promise.all([once(near, 'connect'), once(far, 'connect')]);
      far.end();
      wire.cut();
    }
    await expect.poll(() => descriptorsOf(process.pid) ?? 0).toBeLessThanOrEqual(before);
  });

  it('does not report a fault without an effect as fired', async () => {
    const { proxy } = await pair();
    proxy.fault({ kind: 'black-hole', direction: 'down' });
    expect([...proxy.fired]).toEqual([]);
  });
});

describe('A schedule', () => {
  it('depends only on its seed, and contains all kinds of faults', () => {
    const draw = (seed: number) => scheduleOf(new Random(seed), { duration: 1_000, count: 200 });
    expect(draw(1)).toEqual(draw(1));
    expect(draw(1)).not.toEqual(draw(2));
    expect(new Set(draw(1).map(({ fault }) => fault.kind))).toEqual(new Set(linkFaultKinds));
  });
});
