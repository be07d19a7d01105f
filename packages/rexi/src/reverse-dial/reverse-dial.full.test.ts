import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import type { Refusal, ServiceDialOptions, Transport } from '../seams.ts';
import { bytes, dial, failure, listen, pair, secret } from '../testing/link-bench.ts';
import { endsSuite } from '../testing/link-ends.ts';
import { framesSuite, pressureSuite } from '../testing/link-frames.ts';
import { wsBench, type Certificates, type WsBench } from '../../test/ws-bench.ts';
import { certificates } from '../../test/certificates.ts';
import { wsTransport } from '../transport/ws.ts';
import { newIdentity } from '../handshake/identity.ts';
import { formatRoleKey, parseRoleKey } from '../handshake/role-key.ts';
import { acceptNodes, type AcceptOptions, type NodeListener } from './accept-nodes.ts';
import { writeGreeting } from './greeting.ts';
import { ReachedNodes, type ReachOptions } from './reach-nodes.ts';
import { waitingAddress } from './waiting-name.ts';

const unending = new AbortController().signal;
const closing: (() => unknown)[] = [];
afterEach(() => closing.splice(0).forEach((close) => close()));

type Report = Parameters<NonNullable<ServiceDialOptions['report']>>[0];

interface Scene extends WsBench {
  readonly entrance: NodeListener;
  readonly reports: Report[];
  readonly refusals: Refusal[];
}

/**
 * A service and its nodes, which dial it. Each listener has the address under which the service reaches it. `isPassed`: an operator dials, whom
 * the service passes on.
 */
async function scene(tls?: Certificates, changes: Partial<AcceptOptions> = {}, isPassed = false): Promise<Scene> {
  const bench = wsBench({}, tls);
  const { clock, entropy } = bench;
  const reports: Report[] = [];
  const refusals: Refusal[] = [];
  const entrance = await acceptNodes({
    ...{ clock, entropy, secret, listen: '127.0.0.1:0', secure: tls !== undefined },
    changed: () => undefined,
    refused: (refusal) => refusals.push(refusal),
    ...changes,
  });
  closing.push(() => entrance.close());
  const secure = tls !== undefined;
  const operator = new ReachedNodes({ clock, service: entrance.address, role: 'observer', credential: secret, secure });
  const transport: Transport = {
    async dial(address, options) {
      if (isPassed) await operator.list(unending);
      const openWaiting = isPassed ? operator.open : entrance.open;
      return wsTransport({ clock, entropy, tls: tls?.(options.identity), openWaiting }).dial(address, options);
    },
    async listen(address, options) {
      const listener = await bench.transport.listen(address, options);
      const calls = listener.dial?.(entrance.address, { report: (report) => reports.push(report) });
      const close = async (): Promise<void> => (calls?.close(), listener.close());
      closing.push(close);
      // An operator asks for the nodes that are there.
      if (isPassed) await bench.until(() => entrance.nodes.length > 0);
      return { ...listener, address: waitingAddress(options.identity.id, tls ? 'wss' : 'ws'), close };
    },
  };
  return { ...bench, transport, entrance, reports, refusals };
}

const words = { describe, it, expect };
/** Without the test in which a dial fails since nobody listens: such a node may return, so the dial waits for it. */
const otherWords = {
  ...words,
  it: (name: string, body: () => Promise<void>) => name.startsWith('of the listener') || words.it(name, body),
};
describe.each([
  ['plain', undefined],
  ['TLS', certificates],
])('Links over connections that the node has opened, with %s,', (_name, tls) => {
  framesSuite(() => scene(tls), words);
  pressureSuite(() => scene(tls), words);
  endsSuite(() => scene(tls), otherWords);
  describe('of an operator whom the service passes on,', () => {
    framesSuite(() => scene(tls, {}, true), words);
    pressureSuite(() => scene(tls, {}, true), words);
    endsSuite(() => scene(tls, {}, true), otherWords);
  });
});

/** A connection to the service that says these lines, one after each answer. */
async function raw(
  on: Scene,
  ...lines: string[]
): Promise<{ socket: Socket; heard: () => string; ended: () => boolean }> {
  const [host, port] = on.entrance.address.split(':');
  const socket = connect(Number(port), host).on('error', () => undefined);
  closing.push(() => socket.destroy());
  let text = '';
  let isOver = false;
  socket.on('data', (chunk) => {
    text += String(chunk);
    const line = lines.shift();
    if (line !== undefined) socket.write(line);
  });
  socket.on('close', () => (isOver = true));
  await on.until(() => text !== '');
  return { socket, heard: () => text, ended: () => isOver };
}

describe('A service that accepts nodes', () => {
  it('knows a node by its id, and reaches it as often as it needs to', async () => {
    const on = await scene();
    const near = await pair(on);
    const other = await dial(on, waitingAddress('w', 'ws'));
    expect(on.entrance.nodes).toEqual([waitingAddress('w', 'ws')]);
    expect([near.near.link.peer.id, other.link.peer.id]).toEqual(['w', 'w']);
  });

  it('refuses a node with another secret, and both say so', async () => {
    const on = await scene(undefined, { secret: bytes('the secret of another cluster') });
    await listen(on);
    await on.until(() => on.reports.length > 0);
    const text = expect.stringContaining('use the same secret') as string;
    expect(on.reports[0]?.trouble).toMatchObject({ code: 'unauthorized', detail: 'proof', message: text });
    expect(on.refusals[0]).toMatchObject({ reason: 'proof', text });
    expect(on.entrance.nodes).toEqual([]);
  });

  it('closes connections that prove nothing after 5 s, and the oldest if there are more than 64', async () => {
    const on = await scene();
    const first = await raw(on);
    const others = await Promise.all(Array.from({ length: 63 }, () => raw(on)));
    expect(first.ended()).toBe(false);
    others.push(await raw(on));
    await on.until(first.ended);
    expect(others.some(({ ended }) => ended())).toBe(false);
    on.advance(5_000);
    await on.until(() => others.every(({ ended }) => ended()));
  });

  it.each([
    ['is no answer', 'GET / HTTP/1.1\r\n'],
    ['is too long', 'x'.repeat(600)],
    ['has a proof of something else', `w ${'A'.repeat(43)}\n`],
  ])('closes a connection whose first line %s', async (_what, line) => {
    const on = await scene();
    const { ended } = await raw(on, line);
    await on.until(ended);
    expect(on.entrance.nodes).toEqual([]);
  });

  it('waits for a node that is gone, and then says where to look', async () => {
    const on = await scene();
    const dialled = failure(on, dial(on, waitingAddress('w', 'ws')));
    await on.quiet();
    on.advance(5_000);
    expect(await dialled).toMatchObject({
      code: 'unreachable',
      message: expect.stringContaining('this node dials the service itself, so look at its log') as string,
    });
  });

  it('forgets a node 10 s after its last connection', async () => {
    const on = await scene();
    const { listener } = await listen(on);
    await on.until(() => on.entrance.nodes.length > 0);
    await listener.close();
    await on.quiet();
    on.advance(9_000);
    expect(on.entrance.nodes).toHaveLength(1);
    on.advance(2_000);
    expect(on.entrance.nodes).toEqual([]);
  });
});

describe('An operator who reaches nodes through a service', () => {
  const reach = (on: Scene, changes: Partial<ReachOptions> = {}): ReachedNodes =>
    new ReachedNodes({
      ...{ clock: on.clock, service: on.entrance.address, role: 'observer', credential: secret, secure: false },
      ...changes,
    });

  it('needs only the key of his role', async () => {
    const on = await scene();
    const { accepted } = await listen(on);
    await on.until(() => on.entrance.nodes.length > 0);
    const credential = parseRoleKey(formatRoleKey(secret, 'observer'));
    const nodes = reach(on, { credential });
    const [address = ''] = await nodes.list(unending);
    const transport = wsTransport({ clock: on.clock, entropy: on.entropy, openWaiting: nodes.open });
    const identity = newIdentity('observer', 'ann', on.entropy);
    const link = await transport.dial(address, { identity, secret: credential, timeout: 5_000 });
    closing.push(() => link.abort('the test is over'));
    expect([address, link.peer.id]).toEqual([waitingAddress('w', 'ws'), 'w']);
    await on.until(() => accepted.length > 0);
    expect(accepted[0]?.link.peer).toMatchObject({ role: 'observer', id: 'ann' });
  });

  it.each<[string, Partial<ReachOptions>, string]>([
    ['another secret', { credential: bytes('the secret of another cluster') }, 'it knows another secret'],
    ['certificates, and the service has none', { secure: true }, 'its nodes do not use TLS'],
  ])('is refused with %s, and told why', async (_what, changes, why) => {
    const on = await scene();
    const error = await failure(on, reach(on, changes).list(unending));
    expect(error).toMatchObject({ code: 'unauthorized', message: expect.stringContaining(why) as string });
  });

  it('hears that a node has not dialled the service', async () => {
    const on = await scene();
    const error = await failure(on, reach(on).open('w', unending));
    expect(error).toMatchObject({ code: 'unreachable', detail: 'absent' });
  });

  it.each([
    ['a service of an older build', 'no malformed The answer cannot be read.', 'its build of Muster does not pass'],
    ['a service that ends', undefined, 'it has closed the connection'],
  ])('hears what is wrong with %s', async (_what, answer, why) => {
    const other = createServer((socket) => {
      socket.write(`${writeGreeting({ secure: false, nonce: new Uint8Array(32) })}\n`);
      socket.once('data', () => void socket.end(answer === undefined ? '' : `${answer}\n`));
    }).listen(0, '127.0.0.1');
    closing.push(() => other.close());
    const on = await scene();
    await on.until(() => other.listening);
    const service = `127.0.0.1:${(other.address() as AddressInfo).port}`;
    const error = await failure(on, reach(on, { service }).list(unending));
    expect(error).toMatchObject({ message: expect.stringContaining(why) as string });
  });
});

describe('A session that waits for another link to a node', () => {
  const urgent = { urgent: true };

  it('ends 1 s after the node has closed its connections and has not returned', async () => {
    const on = await scene();
    const { listener } = await listen(on);
    await on.until(() => on.reports.length > 0);
    await listener.close();
    await on.quiet();
    let error: unknown;
    dial(on, listener.address, urgent).catch((reason: unknown) => (error = reason));
    on.advance(900);
    await on.quiet();
    expect(error).toBeUndefined();
    on.advance(200);
    await on.until(() => error !== undefined);
    expect(error).toMatchObject({ code: 'unreachable', detail: 'ECONNREFUSED' });
  });

  it('goes on if the node returns before', async () => {
    const on = await scene();
    const { listener } = await listen(on);
    await on.until(() => on.reports.length > 0);
    await listener.close();
    await on.quiet();
    const dialled = dial(on, listener.address, urgent);
    on.advance(900);
    await listen(on);
    expect((await dialled).link.peer.id).toBe('w');
  });
});

describe('A node that dials', () => {
  it('says so if the other side uses TLS and it does not', async () => {
    const on = await scene(undefined, { secure: true });
    await listen(on);
    await on.until(() => on.reports.length > 0);
    expect(on.reports[0]?.trouble?.message).toContain('the service uses TLS; give this node certificates');
  });

  it('says so if something else listens there', async () => {
    const other = createServer((socket) => void socket.end('220 mail.test\n')).listen(0, '127.0.0.1');
    closing.push(() => other.close());
    const on = await scene();
    await on.until(() => other.listening);
    const reports: Report[] = [];
    const { listener } = await listen(on);
    const { port } = other.address() as AddressInfo;
    const calls = listener.dial?.(`127.0.0.1:${port}`, { report: (report) => reports.push(report) });
    closing.push(() => calls?.close());
    await on.until(() => reports.length > 0);
    expect(reports[0]?.trouble?.message).toContain('no service accepts nodes there');
  });

  it('gives up a link whose proof it does not accept, as any listener', async () => {
    const on = await scene();
    const { listener } = await listen(on);
    const error = await failure(on, dial(on, listener.address, { secret: bytes('not the secret of the node') }));
    expect(error).toMatchObject({ code: 'unauthorized', detail: 'proof' });
  });
});
