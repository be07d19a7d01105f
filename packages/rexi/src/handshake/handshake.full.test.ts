import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { Identity } from '../seams.ts';
import { seededEntropy } from '../testing/seeded-entropy.ts';
import { virtualClock, type VirtualClock } from '@muster/base/testing';
import type { Certificate, Underlay } from './certificate.ts';
import { everyRole } from './claim.ts';
import { reply, type HandshakeAnswer, type Reply } from './client.ts';
import { HandshakeAcceptor, type HandshakeAcceptorOptions, type UpgradeRequest } from './handshake-acceptor.ts';
import { newIdentity, privateKey, publicKeyOf } from './identity.ts';
import { answerOf, type Verdict } from './verdict.ts';

const address = 'ws://w.test:7101';
const secret = Buffer.from('secret');
const plain: UpgradeRequest = { host: 'w.test:7101', origin: undefined, protocols: 'rexi.1', authorization: undefined };

interface Scene {
  readonly clock: VirtualClock;
  readonly gate: HandshakeAcceptor;
  readonly client: Identity;
  readonly ask: (changes?: Partial<UpgradeRequest>) => Verdict;
  readonly answer: (identity?: Identity, to?: string) => Reply;
}

function scene(options: Partial<HandshakeAcceptorOptions> = {}): Scene {
  const clock = virtualClock();
  const entropy = seededEntropy('handshake');
  const identity = newIdentity('worker', 'w', entropy);
  const authorities = new Set(['w.test:7101']);
  const gate = new HandshakeAcceptor({ clock, entropy, identity, secret, authorities: () => authorities, ...options });
  const client = newIdentity('coordinator', 'c', entropy);
  // By `Authorization`: the header `Rexi-Build` that goes with it.
  const builds = new Map<string | undefined, string | undefined>();
  const ask = (changes: Partial<UpgradeRequest> = {}): Verdict =>
    gate.judge({ ...plain, build: builds.get(changes.authorization), ...changes });
  const answer = (who = client, to = address): Reply => {
    const shown = reply(to, { identity: who, secret }, entropy, answerOf(ask()));
    builds.set(shown.authorization, shown.build);
    return shown;
  };
  return { clock, gate, client, ask, answer };
}

/** The verdict of a request. */
function said(verdict: Verdict): string | undefined {
  return verdict.kind === 'accepted' ? 'accepted' : answerOf(verdict).refused;
}

/** A header with one changed parameter. */
function change(header: string, name: string, to: (value: string) => string): string {
  return header.replace(new RegExp(`(?<=[ ,])${name}="([^"]*)"`), (_all, value: string) => `${name}="${to(value)}"`);
}

const flip = (value: string): string => (value.startsWith('A') ? 'B' : 'A') + value.slice(1);

describe('An identity', () => {
  it('has the first 64 bits of the SHA-256 of its public key as its incarnation', () => {
    const { incarnation, seed } = newIdentity('worker', 'w', seededEntropy(1));
    const key = publicKeyOf(privateKey(seed));
    expect(key).toHaveLength(32);
    expect(incarnation).toBe(createHash('sha256').update(key).digest('hex').slice(0, 16));
  });

  it('derives its key like RFC 8032 (test 1)', () => {
    const seed = Buffer.from('9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60', 'hex');
    const key = Buffer.from(publicKeyOf(privateKey(seed))).toString('hex');
    expect(key).toBe('d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a');
  });

  it('needs a name that fits into a header', () => {
    for (const id of ['', 'x'.repeat(193), 'ä'.repeat(64), '\ud800']) {
      expect(() => newIdentity('worker', id, seededEntropy(1))).toThrow(
        expect.objectContaining({ code: 'bad_options' }),
      );
    }
  });
});

describe('A listener', () => {
  it('accepts a valid proof, and proves its own identity', () => {
    const { ask, answer, client } = scene();
    const { authorization, verify } = answer();
    const verdict = ask({ authorization });
    expect(verdict).toMatchObject({ peer: { role: 'coordinator', id: 'c', incarnation: client.incarnation } });
    expect(verify(answerOf(verdict))).toMatchObject({ role: 'worker', id: 'w' });
  });

  it.each(['proof', 'client-nonce', 'id', 'incarnation'])('rejects a changed %s because of the proof', (name) => {
    const { ask, answer } = scene();
    const to = name === 'incarnation' ? (): string => '0123456789abcdef' : flip;
    expect(said(ask({ authorization: change(answer().authorization, name, to) }))).toBe('proof');
  });

  it('rejects a changed role because of the proof, as every role has its own key', () => {
    const { ask, answer } = scene();
    expect(said(ask({ authorization: change(answer().authorization, 'role', () => 'guardian') }))).toBe('proof');
  });

  it('rejects a changed authority because of the proof, even if it is one of its own', () => {
    const { ask, answer } = scene({ authorities: () => new Set(['w.test:7101', 'other.test:7101']) });
    const { authorization } = answer();
    expect(said(ask({ authorization: change(authorization, 'authority', () => 'other.test:7101') }))).toBe('proof');
  });

  it('names the problem of a changed signature, key or nonce', () => {
    const { ask, answer } = scene();
    const { authorization } = answer();
    expect(said(ask({ authorization: change(authorization, 'signature', flip) }))).toBe('signature');
    expect(said(ask({ authorization: change(authorization, 'key', flip) }))).toBe('incarnation');
    expect(said(ask({ authorization: change(authorization, 'nonce', flip) }))).toBe('foreign');
    expect(said(ask({ authorization }))).toBe('accepted');
  });

  it.each(['nonce', 'client-nonce', 'key', 'signature', 'proof'])('rejects a truncated %s', (name) => {
    const { ask, answer } = scene();
    const cut = change(answer().authorization, name, (value) => value.slice(0, -4));
    expect(said(ask({ authorization: cut }))).toBe('malformed');
  });

  it('rejects headers with a missing or duplicate part, another scheme, or too many bytes', () => {
    const { ask, answer } = scene();
    const { authorization } = answer();
    const bad = [
      '',
      'Rexi ',
      'Basic eDp5',
      authorization.replace(/, proof=.*$/, ''),
      `${authorization}, role="peer"`,
      `${authorization}, more="${'x'.repeat(2_048)}"`,
      change(authorization, 'id', () => '%ff'),
      change(authorization, 'id', () => ''),
      change(authorization, 'role', () => 'root'),
      change(authorization, 'incarnation', () => 'ABCDEF0123456789'),
      change(authorization, 'proof', (value) => `${value}=`),
    ];
    for (const header of bad) expect(said(ask({ authorization: header }))).toBe('malformed');
    expect(said(ask({ authorization }))).toBe('accepted');
  });

  it('accepts a nonce once, for five seconds', () => {
    const { ask, answer, clock } = scene();
    const first = answer();
    const second = answer();
    clock.advance(4_999);
    expect(said(ask({ authorization: first.authorization }))).toBe('accepted');
    expect(said(ask({ authorization: first.authorization }))).toBe('replayed');
    clock.advance(1);
    expect(said(ask({ authorization: first.authorization }))).toBe('old');
    expect(said(ask({ authorization: second.authorization }))).toBe('old');
  });

  it('rejects nonces of another listener with the same name and secret', () => {
    const one = scene();
    const entropy = seededEntropy('another');
    const { authorization } = one.answer();
    const other = scene({ entropy });
    expect(said(other.ask({ authorization }))).toBe('foreign');
  });

  it('remembers nothing of wrong guesses', () => {
    const { ask, answer, gate } = scene();
    const { authorization } = answer();
    for (let guess = 0; guess < 10_000; guess++) {
      const proof = createHash('sha256').update(`${guess}`).digest('base64url');
      if (said(ask({ authorization: change(authorization, 'proof', () => proof) })) !== 'proof') expect.fail('let in');
    }
    expect(gate.remembered).toBe(0);
    expect(said(ask({ authorization }))).toBe('accepted');
  });

  it('limits the number of remembered nonces, and forgets them after their expiry', () => {
    const { ask, answer, gate, clock } = scene({ usedNonces: 3 });
    for (let i = 0; i < 3; i++) expect(said(ask({ authorization: answer().authorization }))).toBe('accepted');
    expect(said(ask({ authorization: answer().authorization }))).toBe('busy');
    expect(gate.remembered).toBe(3);
    clock.advance(5_000);
    expect(said(ask({ authorization: answer().authorization }))).toBe('accepted');
    expect(gate.remembered).toBe(1);
  });

  it('accepts a proof only for one of its own names', () => {
    const { ask, answer } = scene();
    const { authorization } = answer(undefined, 'ws://proxy.test:80');
    expect(said(ask({ authorization }))).toBe('authority');
    const advertised = scene({ authorities: () => new Set(['w.test:7101', 'proxy.test:80']) });
    const { authorization: again } = advertised.answer(undefined, 'ws://Proxy.test');
    expect(said(advertised.ask({ authorization: again, host: 'proxy.test' }))).toBe('accepted');
  });

  it.each(['http://evil.test', 'null', ''])('rejects the Origin %j even with a valid proof', (origin) => {
    const { ask, answer } = scene();
    expect(said(ask({ authorization: answer().authorization, origin }))).toBe('origin');
  });

  it('writes only safe characters into headers and log lines', () => {
    const { ask } = scene({ origins: [] });
    const verdict = ask({ origin: 'x\r\nSet-Cookie: a=b\u2028'.padEnd(5_000, 'y') });
    const { sentence = '' } = answerOf(verdict);
    expect(sentence).toMatch(/^[\x20-\x7e]{1,400}$/);
  });
});

describe('A client', () => {
  it('rejects its own evidence from the listener', () => {
    const { ask, answer } = scene({ roles: ['worker'] });
    const entropy = seededEntropy('reflect');
    const { authorization, verify } = answer(newIdentity('worker', 'w', entropy));
    const good = answerOf(ask({ authorization }));
    expect(() => verify({ ...good, proof: authorization })).toThrow(
      expect.objectContaining({ detail: 'server proof' }),
    );
    expect(verify(good).id).toBe('w');
  });

  it.each(['signature', 'key', 'proof'])('rejects a listener with a changed %s', (name) => {
    const { ask, answer } = scene();
    const { authorization, verify } = answer();
    const good = answerOf(ask({ authorization }));
    const forged = change(good.proof ?? '', name, flip);
    const flaw = name === 'key' ? 'incarnation' : name;
    expect(() => verify({ ...good, proof: forged })).toThrow(
      expect.objectContaining({ code: 'unauthorized', detail: `server ${flaw}` }),
    );
  });

  it('rejects a listener without a proof', () => {
    const { ask, answer } = scene();
    const { authorization, verify } = answer();
    const { proof: _, ...bare } = answerOf(ask({ authorization }));
    expect(() => verify(bare)).toThrow(expect.objectContaining({ code: 'unauthorized', detail: 'server proof' }));
  });

  it('rejects a listener that copies the incarnation of another one', () => {
    const { ask, answer } = scene();
    const seen = newIdentity('worker', 'w', seededEntropy('seen')).incarnation;
    const thief = scene({ identity: { ...newIdentity('worker', 'w', seededEntropy('thief')), incarnation: seen } });
    const { authorization, verify } = thief.answer();
    expect(() => verify(answerOf(thief.ask({ authorization })))).toThrow(
      expect.objectContaining({ detail: 'server incarnation' }),
    );
    expect(said(ask({ authorization: answer().authorization }))).toBe('accepted');
  });
});

describe('A handshake over TLS', () => {
  const binding = Buffer.alloc(32, 7);
  const of = (id: string, ...roles: string[]): Certificate => ({ id, roles });
  const good: Underlay = { binding, certificate: of('c', 'coordinator') };
  const server: Underlay = { binding, certificate: of('w', 'worker') };

  /** The gate's answer to a valid proof of `identity` over a connection with this certificate. */
  function shown(certificate: Certificate, who?: Identity): HandshakeAnswer {
    const { ask, client } = scene();
    const challenge = answerOf(ask({ underlay: { binding, certificate: of('c', 'coordinator') } }));
    const options = { identity: who ?? client, secret };
    const { authorization, build } = reply(address, options, seededEntropy('reply'), challenge, server);
    return answerOf(ask({ authorization, build, underlay: { binding, certificate } }));
  }

  it('is accepted if the certificate names the proven identity', () => {
    expect(shown(of('c', 'coordinator'))).toMatchObject({ status: 101 });
    expect(shown(of('c', 'operator', 'coordinator'))).toMatchObject({ status: 101 });
    const guardian = newIdentity('guardian', 'c', seededEntropy('guardian'));
    expect(shown(of('c', 'coordinator'), guardian)).toMatchObject({ status: 101 });
    const peer = newIdentity('peer', 'n', seededEntropy('peer'));
    expect(shown(of('n', 'worker'), peer)).toMatchObject({ status: 101 });
  });

  it('is rejected with the certificate of another identity, and names both', () => {
    const sentence = 'The certificate belongs to someone else. It is for coordinator "d"; use one for coordinator "c".';
    expect(shown(of('d', 'coordinator'))).toMatchObject({ status: 403, refused: 'certified-id', sentence });
    expect(shown(of('', 'coordinator'))).toMatchObject({ refused: 'certified-id' });
  });

  it.each(everyRole.filter((role) => role !== 'coordinator' && role !== 'worker'))(
    'is rejected for the role %s with a certificate for another role',
    (role) => {
      const identity = newIdentity(role, 'c', seededEntropy('another'));
      for (const other of ['worker', 'coordinator', 'operator', 'observer', 'root']) {
        const fits = shown(of('c', other), identity).refused === undefined;
        expect(fits).toBe(
          other === { guardian: 'coordinator', peer: 'worker', operator: 'operator', observer: 'observer' }[role],
        );
      }
    },
  );

  it.each(['uncertified', 'issuer', 'expired', 'pin'] as const)(
    'reports %s at once, without revealing anything',
    (flaw) => {
      const { ask } = scene();
      const answer = answerOf(ask({ underlay: { binding, certificate: { flaw, ...of('c', 'coordinator') } } }));
      expect(answer).toMatchObject({ status: 403, refused: flaw, challenge: undefined });
    },
  );

  it('is only valid on its own connection', () => {
    const { ask, client } = scene();
    const challenge = answerOf(ask({ underlay: good }));
    const { authorization, build } = reply(
      address,
      { identity: client, secret },
      seededEntropy('reply'),
      challenge,
      server,
    );
    expect(said(ask({ authorization, build, underlay: { ...good, binding: Buffer.alloc(32, 8) } }))).toBe('proof');
    expect(said(ask({ authorization }))).toBe('proof');
    expect(said(ask({ authorization, build, underlay: good }))).toBe('accepted');
  });

  it('is ended by the client if the listener has a certificate of another node', () => {
    const { ask, client } = scene();
    const challenge = answerOf(ask({ underlay: good }));
    const dialled = (certificate: Certificate) => () =>
      reply(address, { identity: client, secret }, seededEntropy('reply'), challenge, { binding, certificate });
    expect(dialled(of('x', 'worker'))).toThrow(expect.objectContaining({ detail: 'server certified-id' }));
    expect(dialled(of('w', 'coordinator'))).toThrow(expect.objectContaining({ detail: 'server certified-role' }));
  });

  it('assumes port 443 for a Host without a port', () => {
    const { ask } = scene({ authorities: () => new Set(['w.test:443']) });
    expect(answerOf(ask({ host: 'w.test', underlay: good })).status).toBe(401);
    expect(said(ask({ host: 'w.test' }))).toBe('authority');
  });
});
