import { createServer } from 'node:https';
import { connect as connectTcp, type AddressInfo, type Socket } from 'node:net';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls, createSecureContext } from 'node:tls';
import { afterEach, describe, expect, it } from 'vitest';
import { Authority, pinOfCertificate } from '../handshake/certificate-authority.ts';
import { plain } from '../handshake/certificate.ts';
import { reply } from '../handshake/client.ts';
import { writeBytes, writeParams } from '../handshake/header.ts';
import { newIdentity } from '../handshake/identity.ts';
import { holdPort } from '@muster/rigs/held-port';
import { bytes, coordinator, dial, dialling, failure, finish, listen, secret } from '../testing/link-bench.ts';
import { linkSuite } from '../testing/link-suite.ts';
import { opened, upgrade, wsBench, type Certificates, type WsBench } from '../../test/ws-bench.ts';
import { authority, certificates, days, hosts } from '../../test/certificates.ts';
import type { TlsOptions } from './tls-source.ts';
import { checkTls, wsTransport } from './ws.ts';

linkSuite('wss', () => wsBench({}, certificates), { describe, it, expect });

const worker = { id: 'w', role: 'worker', roles: ['worker'] } as const;
const client = { id: 'c', role: 'coordinator', roles: ['coordinator'] } as const;
const stranger = Authority.create(days(100));
/** For certificates whose key does not matter: a new one takes a quarter of a second. */
const { key: anyKey } = stranger;
const foreign = {
  worker: stranger.issue({ ...worker, hosts }, days(10), anyKey),
  coordinator: stranger.issue(client, days(10), anyKey),
};
const old = {
  worker: authority().issue({ ...worker, hosts }, days(-1), anyKey),
  coordinator: authority().issue(client, days(-1), anyKey),
};

/** A bench with separate certificates for the listener or the dialler. */
function bench(changes: { worker?: Partial<TlsOptions>; coordinator?: Partial<TlsOptions> } = {}): WsBench {
  const each: Certificates = (who) =>
    certificates(who, changes[who.role === 'worker' ? 'worker' : 'coordinator'] ?? {});
  return wsBench({}, each);
}

/** Why the dial to a new listener fails. */
async function refused(on: WsBench, changes: Parameters<typeof listen>[1] = {}): Promise<unknown> {
  const { listener, accepted } = await listen(on, changes);
  const error = await failure(on, on.transport.dial(listener.address, dialling(on)));
  await on.quiet();
  expect(accepted).toEqual([]);
  return error;
}

const unauthorized = (detail: string, says: string): object =>
  expect.objectContaining({ code: 'unauthorized', detail, message: expect.stringContaining(says) as string });

const closing: (() => unknown)[] = [];
afterEach(() => closing.splice(0).forEach((close) => close()));

describe("The dialler's certificate", () => {
  it('from another authority is rejected with an explanation', async () => {
    const error = await refused(bench({ coordinator: foreign.coordinator }));
    expect(error).toEqual(unauthorized('issuer', 'use one from the authority that this node trusts'));
  });

  it('is rejected with an explanation after its expiry', async () => {
    expect(await refused(bench({ coordinator: old.coordinator }))).toEqual(unauthorized('expired', 'renew it'));
  });

  it('is rejected if its key is not pinned, and accepted if it is', async () => {
    const own = pinOfCertificate(certificates(client).cert);
    const other = pinOfCertificate(foreign.coordinator.cert);
    expect(await refused(bench({ worker: { pins: [other] } }))).toEqual(unauthorized('pin', 'pin it'));
    const on = bench({ worker: { pins: [other, own] } });
    await dial(on, (await listen(on)).listener.address);
  });

  it('is required, and the listener reveals nothing without it', async () => {
    const on = bench();
    const { listener } = await listen(on);
    const { port } = new URL(listener.address);
    const socket = connectTls({ port: Number(port), host: '127.0.0.1', ca: authority().cert });
    closing.push(() => socket.destroy());
    const { answer } = await upgrade(listener.address, {}, { socket, tcp: socket, underlay: plain });
    expect(answer).toMatchObject({ status: 403, refused: 'uncertified', challenge: undefined });
  });

  it.each([
    ['certified-id', newIdentity('coordinator', 'another', wsBench().entropy), 'use one for coordinator "another"'],
    ['certified-role', newIdentity('peer', 'c', wsBench().entropy), 'use one for worker "c"'],
  ] as const)('is rejected for another identity: %s', async (word, identity, says) => {
    const on = bench();
    const { listener } = await listen(on);
    const challenge = await finish(on, on.request(listener.address));
    const answer = await on.request(listener.address, (underlay) =>
      reply(listener.address, { identity, secret }, on.entropy, challenge, underlay),
    );
    expect(answer).toMatchObject({ status: 403, refused: word });
    expect(answer.sentence).toContain(says);
  });

  it('of a coordinator also works for its guardian', async () => {
    const on = bench();
    const { listener } = await listen(on);
    const identity = { ...coordinator(on), role: 'guardian' } as const;
    expect((await dial(on, listener.address, { identity })).link.peer.id).toBe('w');
  });

  it('of a node also works for its dials to other nodes, but not for a coordinator', async () => {
    const on = bench();
    const { listener } = await listen(on);
    await dial(on, listener.address, { identity: newIdentity('peer', 'x', on.entropy) });
    const own = certificates({ id: 'c', role: 'worker' });
    const error = await failure(on, bench({ coordinator: own }).transport.dial(listener.address, dialling(on)));
    expect(error).toMatchObject({ code: 'bad_options', detail: 'tlsCert' });
  });
});

describe("The listener's certificate", () => {
  it('from another authority is rejected with an explanation', async () => {
    const error = await refused(bench({ worker: foreign.worker }));
    expect(error).toEqual(unauthorized('server issuer', 'use one authority for both sides'));
  });

  it('is rejected with an explanation after its expiry', async () => {
    expect(await refused(bench({ worker: old.worker }))).toEqual(unauthorized('server expired', 'SIGHUP'));
  });

  it('is rejected if its key is not pinned', async () => {
    const pins = [pinOfCertificate(foreign.worker.cert)];
    expect(await refused(bench({ coordinator: { pins } }))).toEqual(unauthorized('server pin', 'pin the key'));
  });

  it('is seen at the second address of a name whose first address refuses connections', async () => {
    const on = bench();
    const { listener, accepted } = await listen(on);
    const { link } = await dial(on, listener.address.replace('127.0.0.1', '[::1]'));
    await expect.poll(() => accepted).toHaveLength(1);
    link.abort('seen');
  });

  it('of another role is reported to an operator as unauthorized, because every node would refuse it', async () => {
    const check = checkTls(certificates(client), { id: 'c', role: 'operator' });
    await expect(check).rejects.toMatchObject({ code: 'unauthorized', detail: 'certified-role' });
  });

  it('is rejected if it does not cover the dialled host', async () => {
    const elsewhere = authority().issue({ ...worker, hosts: ['localhost'] }, days(10), anyKey);
    const error = await refused(bench({ worker: elsewhere }));
    expect(error).toEqual(unauthorized('server certified-name', 'dial one of them'));
  });

  it.each([
    ['another node', certificates({ id: 'b', role: 'worker' }), 'server certified-id', 'worker "b"'],
    ['a coordinator', certificates(client), 'server certified-role', 'OU=worker'],
  ] as const)('is rejected if it belongs to %s', async (_name, { ca, cert, key }, detail, says) => {
    const on = bench();
    const { listener } = await listen(on);
    const { challenge } = await on.request(listener.address);
    const liar = createServer({ ca, cert, key }).on('upgrade', (_request, socket) =>
      socket.end(`HTTP/1.1 401 Unauthorized\r\nWWW-Authenticate: ${challenge}\r\nContent-Length: 0\r\n\r\n`),
    );
    closing.push(() => liar.close());
    await new Promise<void>((resolve) => liar.listen(0, '127.0.0.1', resolve));
    const address = `wss://127.0.0.1:${(liar.address() as AddressInfo).port}`;
    const error = await failure(on, on.transport.dial(address, dialling(on)));
    expect(error).toEqual(unauthorized(detail, says));
  });

  it('must be its own, or the listener does not start', async () => {
    const on = bench({ worker: certificates({ id: 'b', role: 'worker' }) });
    const error = await failure(on, listen(on));
    expect(error).toMatchObject({ code: 'bad_options', detail: 'tlsCert' });
    expect((error as Error).message).toContain('for worker "b", and this is worker "w"');
  });
});

describe('A connection with TLS', () => {
  it('is closed if the listener proves another identity than the dialled one', async () => {
    const on = bench();
    const headers = { id: 'w', incarnation: '0123456789abcdef', nonce: writeBytes(on.entropy.bytes(32)) };
    const other = createServer({ ...certificates(worker), minVersion: 'TLSv1.3' });
    const open = new Set<Socket>();
    other.on('connection', (socket: Socket) => {
      open.add(socket);
      socket.once('close', () => open.delete(socket)).on('error', () => undefined);
    });
    other.on('upgrade', (_request, socket) =>
      socket.end(`HTTP/1.1 401 Unauthorized\r\nWWW-Authenticate: ${writeParams(headers)}\r\nContent-Length: 0\r\n\r\n`),
    );
    closing.push(
      () => other.close(),
      () => open.forEach((socket) => socket.destroy()),
    );
    await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
    const address = `wss://127.0.0.1:${(other.address() as AddressInfo).port}`;
    const error = await failure(on, on.transport.dial(address, { ...dialling(on), expect: 'another' }));
    expect(error).toMatchObject({ code: 'unauthorized', detail: 'expect' });
    await expect.poll(() => open.size).toBe(0);
  });

  it('is bound to its proof, so that forwarding a proof does not work', async () => {
    const on = bench();
    const { listener } = await listen(on);
    const options = { identity: coordinator(on), secret };
    const challenge = await finish(on, on.request(listener.address));
    const elsewhere = await opened(listener.address, certificates(client));
    closing.push(() => elsewhere?.socket.destroy());
    const passedOn = await on.request(listener.address, () =>
      reply(listener.address, options, on.entropy, challenge, elsewhere?.underlay),
    );
    expect(passedOn).toMatchObject({ status: 403, refused: 'proof' });
  });

  it('uses version 1.3 and resumes no sessions', async () => {
    const on = bench();
    const { listener } = await listen(on);
    const { ca, cert, key } = certificates(client);
    const { port } = new URL(listener.address);
    const at = { port: Number(port), host: '127.0.0.1', ca, cert, key };
    const older = connectTls({ ...at, maxVersion: 'TLSv1.2' });
    const error = await new Promise((resolve) => older.once('error', resolve).once('secureConnect', resolve));
    expect(error).toMatchObject({ code: 'ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION' });
    const connected = async (session?: Buffer): Promise<{ reused: boolean; session: Buffer | undefined }> => {
      let ticket: Buffer | undefined;
      const socket = connectTls({ ...at, ...(session && { session }) }).on('session', (given) => (ticket = given));
      let reused = true;
      socket.resume().on('secureConnect', () => {
        reused = socket.isSessionReused();
        socket.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n');
      });
      let over = false;
      socket.on('close', () => (over = true));
      await on.until(() => over);
      return { reused, session: ticket };
    };
    const { session } = await connected();
    expect((await connected(session)).reused).toBe(false);
  });

  it.each(['before the TLS handshake', 'after the TLS handshake'])(
    'is closed if the client is silent %s',
    async (when) => {
      const on = bench();
      const { listener } = await listen(on);
      const socket = when.startsWith('before')
        ? connectTcp(Number(new URL(listener.address).port), '127.0.0.1')
        : (await opened(listener.address, certificates(client)))?.socket;
      let over = false;
      socket
        ?.on('error', () => undefined)
        .on('close', () => (over = true))
        .resume();
      await on.until(() => socket?.connecting === false);
      await on.quiet();
      const near = await dial(on, listener.address);
      on.advance(4_999);
      await on.quiet();
      expect(over).toBe(false);
      on.advance(1);
      await on.until(() => over);
      await on.quiet();
      expect(near.heard.ends).toEqual([]);
    },
  );

  it('fails if only one side uses TLS', async () => {
    const on = bench();
    const bare = wsBench();
    const at = { tls: (await listen(on)).listener.address, bare: (await listen(bare)).listener.address };
    const wss = await failure(on, on.transport.dial(at.bare.replace('ws:', 'wss:'), dialling(on)));
    expect(wss).toMatchObject({ code: 'unreachable' });
    expect((wss as Error).message).toContain('the server does not use TLS');
    const ws = await failure(bare, bare.transport.dial(at.tls.replace('wss:', 'ws:'), dialling(bare)));
    expect(ws).toMatchObject({ code: 'unreachable' });
  });

  it('needs certificates', async () => {
    const on = wsBench();
    using held = await holdPort();
    const dialled = await failure(on, on.transport.dial(`wss://127.0.0.1:${held.port}`, dialling(on)));
    expect(dialled).toMatchObject({ code: 'bad_options', detail: 'tls' });
    expect(await failure(on, listen(on, {}, 'wss://127.0.0.1:0'))).toMatchObject({ detail: 'tls' });
  });

  it('is required beyond loopback if certificates are set', async () => {
    const on = bench();
    const { listener } = await listen(wsBench());
    const error = await failure(on, on.transport.dial(on.alias(listener.address), dialling(on)));
    expect(error).toMatchObject({ code: 'bad_options', detail: 'ws' });
    await dial(on, listener.address);
  });
});

describe('Certificates in files', () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-tls-'));
  const paths = { ca: join(folder, 'ca.pem'), cert: join(folder, 'w.pem'), key: join(folder, 'w.key') };
  const write = ({ ca, cert, key }: Pick<TlsOptions, 'ca' | 'cert' | 'key'>): void => {
    writeFileSync(paths.ca, ca);
    writeFileSync(paths.cert, cert);
    writeFileSync(paths.key, key, { mode: 0o600 });
  };
  /** The certificate that a listener shows to a new connection. */
  const shown = async (address: string): Promise<string> => {
    const socket = connectTls({
      port: Number(new URL(address).port),
      host: '127.0.0.1',
      rejectUnauthorized: false,
      secureContext: createSecureContext({}),
    });
    await new Promise((resolve) => socket.once('secureConnect', resolve));
    const pin = pinOfCertificate(String(socket.getPeerX509Certificate()));
    socket.destroy();
    return pin;
  };

  it('are read again by a reload: new links use the new ones, and existing links continue', async () => {
    write(certificates(worker));
    const on = bench({ worker: paths });
    const { listener, accepted } = await listen(on);
    const before = await dial(on, listener.address);
    const renewed = authority().issue({ ...worker, hosts }, days(20), anyKey);
    write({ ca: authority().cert, ...renewed });
    expect(await shown(listener.address)).toBe(pinOfCertificate(certificates(worker).cert));
    await listener.reload?.();
    expect(await shown(listener.address)).toBe(pinOfCertificate(renewed.cert));
    await dial(on, listener.address);
    await on.until(() => accepted.length === 2);
    before.link.send([bytes('still here')]);
    await on.until(() => accepted[0]!.heard.frames.length > 0);
    expect(before.heard.ends).toEqual([]);
  });

  it('are used within a minute after their files have changed, and errors are told once', async () => {
    write(certificates(worker));
    const on = bench({ worker: paths });
    const told: (string | undefined)[] = [];
    const { listener } = await listen(on, { renewed: (error) => void told.push(error?.detail) });
    const minutesUntil = (count: number): Promise<void> => on.until(() => (on.advance(60_000), told.length >= count));
    const renewed = authority().issue({ ...worker, hosts }, days(20), anyKey);
    write({ ca: authority().cert, ...renewed, key: 'half of it' });
    await minutesUntil(1);
    for (let minute = 0; minute < 5; minute += 1) await on.quiet().then(() => on.advance(60_000));
    await expect(listener.reload?.()).rejects.toMatchObject({ detail: 'tlsKey' });
    // Only one file changes, since a check may be between two of them.
    writeFileSync(paths.key, renewed.key);
    await minutesUntil(2);
    expect(told).toEqual(['tlsKey', undefined]);
    expect(await shown(listener.address)).toBe(pinOfCertificate(renewed.cert));
  });

  it('change nothing at a reload if they are invalid', async () => {
    write(certificates(worker));
    const on = bench({ worker: paths });
    const { listener } = await listen(on);
    const wrong = [
      ['tlsCa', { ca: 'nonsense' }],
      ['tlsCert', { cert: 'nonsense' }],
      ['tlsKey', { key: 'nonsense' }],
      ['tlsKey', { key: foreign.worker.key }],
      ['tlsCert', certificates({ id: 'b', role: 'worker' })],
    ] as const;
    for (const [detail, change] of wrong) {
      write({ ...certificates(worker), ...change });
      const error = await failure(on, listener.reload?.() ?? Promise.resolve());
      expect(error).toMatchObject({ code: 'bad_options', detail });
      await dial(on, listener.address);
    }
  });

  it('are read again for every dial, and the old ones are used while the new ones do not match', async () => {
    const on = bench();
    const { listener } = await listen(on);
    write({ ca: authority().cert, ...old.coordinator });
    const transport = wsTransport({ clock: on.clock, entropy: on.entropy, tls: paths });
    const options = dialling(on);
    expect(await failure(on, transport.dial(listener.address, options))).toMatchObject({ detail: 'expired' });
    write(certificates(client));
    await finish(on, transport.dial(listener.address, options));
    writeFileSync(paths.cert, foreign.coordinator.cert);
    await finish(on, transport.dial(listener.address, options));
    write(certificates(worker));
    await finish(on, transport.dial(listener.address, options));
    rmSync(folder, { recursive: true });
    await finish(on, transport.dial(listener.address, options));
  });
});

describe('the key', () => {
  it('are rejected, with advice, if everyone may read the key', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'muster-tls-'));
    closing.push(() => rmSync(folder, { recursive: true }));
    const key = join(folder, 'c.key');
    writeFileSync(key, certificates(client).key);
    chmodSync(key, 0o644);
    await expect(checkTls({ ...certificates(client), key }, client)).rejects.toThrow(`chmod 600 ${key}`);
    chmodSync(key, 0o440);
    await checkTls({ ...certificates(client), key }, client);
  });

  it('have the pin that muster certs prints', async () => {
    const pins = ['sha1/abc'];
    await expect(checkTls({ ...certificates(client), pins }, client)).rejects.toMatchObject({ detail: 'tlsPin' });
  });
});
