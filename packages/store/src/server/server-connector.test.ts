import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { openConnector } from '../connectors/open-connector.ts';
import { objectServer, serverConnector } from '../connectors/server.ts';
import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import { MemoryConnector } from '../connectors/memory.ts';
import { connectorSuite } from '../testing/connector-suite.ts';
import { pattern, same } from '../testing/pattern.ts';
import { CallHandler, type CallHandlerOptions } from './call-handler.ts';
import { memoryPorts } from '../../test/memory-port.ts';
import { ServerConnector } from './server-connector.ts';

const one = '0000000000000001';
const two = '0000000000000002';

function setup({ largest = 2 ** 26, ...options }: Partial<CallHandlerOptions> & { largest?: number } = {}) {
  const clock = virtualClock();
  const desks = new Map<string, CallHandler>();
  const callHandler = (): CallHandler =>
    new CallHandler({
      budget: 2 ** 26,
      whenFull: 'refuse',
      clock,
      fetch: async (key) => (await connector(two).get(key)) ?? new Uint8Array(),
      ...options,
    });
  for (const instance of [one, two]) desks.set(instance, callHandler());
  let seed = 0;
  const connector = (home = one): ServerConnector =>
    new ServerConnector({
      config: { kind: 'memory-server', name: 'server', home },
      largest,
      clock,
      entropy: seededEntropy((seed += 1)),
      ports: memoryPorts(desks, home),
    });
  return { clock, desks, connector, objects: () => desks.get(one)?.stats().objects ?? 0 };
}

describe('a request to an object server', () => {
  it.each([
    [{ secret: 'long enough for this', budgt: 5 }, 'did you mean "budget"?'],
    [undefined, 'The options of the server connector'],
    [{}, 'needs secret'],
    [{ secret: 'long enough for this', server: 7 }, 'server must be a non-empty string; got 7'],
  ])('is refused before one is started: %j', async (settings, says) => {
    await expect(serverConnector(settings as never)).rejects.toMatchObject({
      code: 'bad_options',
      message: expect.stringContaining(says) as string,
    });
  });
});

describe('ServerConnector', () => {
  let latest = setup();
  const reopen = () => latest.connector();
  connectorSuite({ describe, it }, 'over ports in memory, it', {
    open: () => (latest = setup()).connector(),
    openSmall: () => (latest = setup({ budget: 66_000 })).connector(),
    reopen,
    count: () => latest.objects(),
  });
  describe('with a disk to spill to', () => {
    connectorSuite({ describe, it }, 'it', {
      open: () =>
        (latest = setup({ budget: 1_200_000, largest: 1_100_000, whenFull: 'spill', spill: disk() })).connector(),
      reopen,
      count: () => latest.objects(),
    });
  });

  it('reaches every server by its keys, and copies between servers', async () => {
    const { connector, desks } = setup();
    const [here, there] = [connector(one), connector(two)];
    const key = await there.put(pattern(100));
    expect(same(await here.get(key), pattern(100))).toBe(true);
    const copy = await here.clone(key);
    await here.evict(key);
    expect(desks.get(two)?.stats().objects).toBe(0);
    expect(same(await there.get(copy), pattern(100))).toBe(true);
    const clone = await here.clone(copy, { owner: here.newToken() });
    expect(clone).not.toBe(copy);
  });

  it('reports at once that a server has ended, because its keys belong to no other', async () => {
    const { connector, desks } = setup();
    const [here, there] = [connector(one), connector(two)];
    const key = await there.put(pattern(100));
    desks.get(two)?.close();
    await expect(here.get(key)).rejects.toMatchObject({ code: 'server_gone' });
    await expect(here.own(key, here.newToken())).rejects.toMatchObject({ code: 'server_gone' });
    expect(await here.exists(key)).toBe(false);
    await here.evict(key);
  });

  it('waits for a future until its timeout', async () => {
    const { connector, clock } = setup();
    const [maker, reader] = [connector(), connector()];
    const key = await maker.promise();
    expect(await reader.get(key)).toBe(undefined);
    const early = reader.wait(key, { timeout: 50 });
    early.catch(() => {});
    await clock.pass(50);
    await expect(early).rejects.toMatchObject({ code: 'timeout' });
    const late = reader.wait(key, { timeout: 1_000 });
    await clock.settle();
    await maker.set(key, pattern(10));
    await clock.settle();
    expect(same(await late, pattern(10))).toBe(true);
    await expect(maker.set(key, pattern(20))).rejects.toMatchObject({ code: 'settled', key, store: 'server' });
  });

  it('gets the reason if a future is rejected', async () => {
    const { connector } = setup();
    const [maker, reader] = [connector(), connector()];
    const key = await maker.promise();
    await maker.reject(key, 'out of cheese');
    await expect(reader.wait(key, { timeout: 50 })).rejects.toMatchObject({
      code: 'rejected',
      detail: 'out of cheese',
    });
    await expect(reader.get(key)).rejects.toMatchObject({ code: 'rejected' });
  });

  it('ends the borrow of a dead borrower at its time limit', async () => {
    const { connector, clock, objects } = setup();
    const owner = connector();
    const token = owner.newToken();
    const key = await owner.keep(pattern(10), { owner: token });
    await owner.borrow(key, token, { ms: 500 });
    await expect(owner.drop(key, token)).rejects.toMatchObject({ code: 'borrowed' });
    await clock.pass(500);
    await owner.drop(key, token);
    expect(objects()).toBe(0);
  });

  it('evicts objects when their lease ends, without a request', async () => {
    const { connector, clock, objects } = setup();
    const client = connector();
    const lease = await client.lease(100);
    await client.keep(pattern(10), { lease });
    await clock.pass(60);
    await client.extend(lease, 100);
    await clock.pass(60);
    expect(objects()).toBe(1);
    await clock.pass(40);
    expect(objects()).toBe(0);
    expect(clock.waiting).toBe(0);
  });

  it('removes an owned object if the caller of the put has left', async () => {
    const { connector, clock, objects } = setup();
    const client = connector();
    const control = new AbortController();
    const keeping = client.keep(pattern(10), { owner: client.newToken(), signal: control.signal });
    control.abort();
    await expect(keeping).rejects.toMatchObject({ code: 'cancelled' });
    await clock.settle();
    expect(objects()).toBe(0);
  });
});

function disk() {
  const memory = new MemoryConnector({ entropy: seededEntropy(99) });
  return memory;
}

it('A server connector that is opened from its config gives no warning', async () => {
  const settings = { server: `config-${process.pid}`, secret: 'a secret of object servers in tests' };
  const server = await objectServer(settings);
  onTestFinished(() => server.close());
  const warned = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warned.mockRestore());
  await (await openConnector({ kind: 'server', name: 'server', ...settings })).close();
  expect(warned).not.toHaveBeenCalled();
});
