import { once } from 'node:events';
import { connect, createServer, Socket, type AddressInfo, type Server } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { virtualClock } from '@muster/base/testing';
import { openTcp, AddressCache } from './open-tcp.ts';

const name = 'node.test:7101';

describe('A connection for an urgent dial', () => {
  const clock = virtualClock();
  let server: Server;
  let attempts: Socket[];
  let addresses: (string | undefined)[];
  let addressCache: AddressCache;
  let end: AbortController;

  beforeEach(async () => {
    server = createServer((socket) => socket.on('error', () => undefined).resume());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    [attempts, addresses, addressCache, end] = [[], [], new AddressCache(), new AbortController()];
    addressCache.note(name, '127.0.0.1');
  });
  afterEach(() => {
    end.abort();
    server.close();
  });

  /** Connects, where only later attempts than the first `unanswered` ones are answered. */
  function open(unanswered: number, urgent = true): Promise<Socket> {
    const { port } = server.address() as AddressInfo;
    return openTcp(name, { clock, addressCache, urgent, lost: end.signal }, (_to, address) => {
      const socket = attempts.length < unanswered ? new Socket() : connect(port, '127.0.0.1');
      attempts.push(socket);
      addresses.push(address);
      return socket;
    });
  }

  it('is tried again every 100 ms at the address that was reached last, and the first one is used', async () => {
    const opened = open(3);
    clock.advance(300);
    const socket = await opened;
    expect(attempts.indexOf(socket)).toBe(3);
    expect(attempts.map(({ destroyed }) => destroyed)).toEqual([true, true, true, false]);
    expect(addresses).toEqual([undefined, '127.0.0.1', '127.0.0.1', '127.0.0.1']);
    clock.advance(1_000);
    expect(attempts).toHaveLength(4);
  });

  it('has at most eleven attempts at a time, of which the first one stays', () => {
    void open(Infinity).catch(() => undefined);
    clock.advance(3_000);
    expect(attempts).toHaveLength(31);
    expect(attempts.filter(({ destroyed }) => !destroyed)).toEqual([attempts[0], ...attempts.slice(-10)]);
    end.abort();
    expect(attempts.every(({ destroyed }) => destroyed)).toBe(true);
    clock.advance(1_000);
    expect(attempts).toHaveLength(31);
  });

  it('fails with its first attempt', async () => {
    const opened = open(Infinity);
    clock.advance(100);
    attempts[1]?.destroy(new Error('no route'));
    attempts[0]?.destroy(new Error('refused'));
    await expect(opened).rejects.toThrow('refused');
    expect(attempts.every(({ destroyed }) => destroyed)).toBe(true);
  });

  it('is tried once if the name was never reached, or nobody waits for it', () => {
    void open(Infinity, false).catch(() => undefined);
    addressCache = new AddressCache();
    void open(Infinity).catch(() => undefined);
    clock.advance(1_000);
    expect(attempts).toHaveLength(2);
  });
});

it('Addresses of the 1,024 names that were reached last are remembered', () => {
  const addressCache = new AddressCache();
  for (let i = 0; i < 1_025; i += 1) addressCache.note(`n${i}:1`, `10.0.0.${i % 256}`);
  expect([addressCache.get('n0:1'), addressCache.get('n1:1')]).toEqual([undefined, '10.0.0.1']);
});
