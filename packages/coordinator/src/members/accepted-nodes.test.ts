import { newIdentity, systemClock as clock, systemEntropy as entropy, wsTransport } from '@muster/rexi';
import { createServer, type AddressInfo } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { InProcess } from '../../test/in-process.ts';
import { AcceptedNodes } from './accepted-nodes.ts';
import type { ListedNodes, NodeSource } from './node-source.ts';

const secret = Buffer.from('a secret that only this cluster knows');
const closing: (() => unknown)[] = [];
afterEach(() => closing.splice(0).forEach((close) => close()));

async function accepted(nodes: ListedNodes | NodeSource, listen = '127.0.0.1:0'): Promise<AcceptedNodes> {
  const all = await AcceptedNodes.open({ clock, entropy, secret, secure: false, listen, nodes });
  closing.push(() => all.close());
  return all;
}

/** Starts a listener that dials the service. */
async function node(id: string, { address }: AcceptedNodes, proof = secret): Promise<void> {
  const identity = newIdentity('worker', id, entropy);
  const listener = await wsTransport({ clock, entropy }).listen('ws://127.0.0.1:0', {
    identity,
    secret: proof,
    accept: () => undefined,
  });
  const dial = listener.dial?.(address, {});
  closing.push(() => (dial?.close(), listener.close()));
}

it('The list has the nodes that the service dials, and those that have dialled it', async () => {
  const all = await accepted(['ws://a:1']);
  const lists = all[Symbol.asyncIterator]();
  expect((await lists.next()).value).toEqual(['ws://a:1']);
  await node('edge-1', all);
  expect((await lists.next()).value).toEqual(['ws://a:1', 'ws://edge-1.rexi.alt:80']);
});

it('A list of a source changes nothing about the others, and its errors are thrown', async () => {
  let next: (list: ListedNodes) => void = () => undefined;
  const source = {
    async *[Symbol.asyncIterator]() {
      yield await new Promise<ListedNodes>((resolve) => (next = resolve));
      throw new Error('The source has failed.');
    },
  };
  const all = await accepted(source);
  await node('edge-1', all);
  const lists = all[Symbol.asyncIterator]();
  expect((await lists.next()).value).toEqual(['ws://edge-1.rexi.alt:80']);
  next(['ws://a:1']);
  expect((await lists.next()).value).toEqual(['ws://a:1', 'ws://edge-1.rexi.alt:80']);
  await expect(lists.next()).rejects.toThrow('The source has failed.');
  // The next iteration begins with what was known.
  expect((await all[Symbol.asyncIterator]().next()).value).toEqual(['ws://a:1', 'ws://edge-1.rexi.alt:80']);
});

it('Without any node, the trouble says what to start, or why the last one was refused', async () => {
  const all = await accepted([]);
  const reported: string[] = [];
  all.reportTrouble = ({ code }) => reported.push(code);
  expect(all.trouble).toMatchObject({
    code: 'unreachable',
    message: expect.stringContaining('muster-worker --dial') as string,
  });
  await node('edge-1', all, Buffer.from('the secret of another cluster'));
  while (all.trouble?.code === 'unreachable') await new Promise(setImmediate);
  expect(all.trouble).toMatchObject({
    code: 'unauthorized',
    message: expect.stringContaining('use the same secret') as string,
  });
  expect(reported).toEqual(['unauthorized']);
});

it('A port that is in use is an error', async () => {
  const other = createServer().listen(0, '127.0.0.1');
  closing.push(() => other.close());
  await new Promise((resolve) => other.once('listening', resolve));
  const { port } = other.address() as AddressInfo;
  await expect(accepted([], `127.0.0.1:${port}`)).rejects.toMatchObject({ code: 'bad_options', detail: 'EADDRINUSE' });
});

it.each(['call', 'quorum'] as const)('A %s before any node has dialled says so', async (verb) => {
  const cluster = new InProcess().handle({ nodes: await accepted([]) });
  await expect(cluster[verb]('hello')).rejects.toMatchObject({
    code: 'unreachable',
    message: expect.stringMatching(/^No node has dialled 127\.0\.0\.1:\d+ yet/) as string,
  });
});
