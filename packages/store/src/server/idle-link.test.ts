import { AsyncLocalStorage } from 'node:async_hooks';
import type { Link, Transport } from '@muster/rexi';
import { ClusterError, memoryNetwork } from '@muster/rexi';
import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { pattern, same } from '../testing/pattern.ts';
import { linkedPorts } from './linked-ports.ts';
import { serveObjects } from './object-server.ts';
import { ServerConnector } from './server-connector.ts';

/** The time in ms after which load balancers usually close a connection that carries nothing. */
const idle = 60_000;

it('An idle connection to an object server survives a load balancer that closes idle connections after a minute', async () => {
  const clock = virtualClock();
  const entropy = seededEntropy('idle');
  const network = memoryNetwork({ clock, entropy });
  const links: Link[] = [];

  /** Resets the connection if one of its directions is idle for too long. */
  function balance(link: Link): Link {
    let [sent, received] = [clock.now(), clock.now()];
    const look = (): void => {
      if (clock.now() - Math.min(sent, received) >= idle) link.abort('idle');
      else clock.after(1_000, look);
    };
    look();
    links.push(link);
    const [send, handle] = [link.send.bind(link), link.handle.bind(link)];
    link.send = (parts) => {
      sent = clock.now();
      send(parts);
    };
    link.handle = (handler) =>
      handle({
        ...handler,
        frame(...given) {
          received = clock.now();
          handler.frame(...given);
        },
      });
    return link;
  }

  /** As from another machine, which cannot use the unix socket of the server. */
  const transport: Transport = {
    listen: network.listen.bind(network),
    async dial(address, options) {
      if (address.startsWith('unix:')) throw new ClusterError('unreachable', address, { detail: 'ECONNREFUSED' });
      return balance(await network.dial(address, options));
    },
  };

  async function done<T>(work: Promise<T>): Promise<T> {
    const state = { isOver: false };
    const over = (): void => void (state.isOver = true);
    work.then(over, over);
    while (!state.isOver) await clock.pass(1);
    return work;
  }

  const secret = Buffer.from('a secret for object servers');
  const seams = { clock, entropy, transport };
  const server = await done(
    serveObjects({ server: 'idle', secret, listen: 'ws://objects.test:0' }, { ...seams, user: 0 }),
  );
  const ports = linkedPorts({ ...seams, secret, home: server });
  const client = new ServerConnector({ ...seams, config: { kind: 'server', name: 'idle' }, ports, largest: 2 ** 20 });
  const key = await done(client.put(pattern(10)));
  await clock.pass(10 * idle);
  expect(same(await done(client.get(key)), pattern(10))).toBe(true);
  expect(links).toHaveLength(1);
  await done(Promise.all([client.close(), server.close()]));
});

it('A connection to an object server belongs to the context that opened the store, not to its first caller', async () => {
  const user = new AsyncLocalStorage<string>();
  const seen: unknown[] = [];
  const dial = () => (seen.push(user.getStore()), Promise.reject(new ClusterError('unreachable', 'nobody is there')));
  const seams = {
    clock: virtualClock(),
    entropy: seededEntropy('context'),
    transport: { dial } as unknown as Transport,
  };
  const home = { instance: 'a'.repeat(22), address: 'ws://objects.test:1' };
  const ports = user.run('the process', () => linkedPorts({ ...seams, secret: Buffer.from('a secret'), home }));
  await expect(user.run('a job', async () => ports.to(home, new AbortController().signal))).rejects.toThrow('nobody');
  expect(new Set(seen)).toEqual(new Set(['the process']));
});
