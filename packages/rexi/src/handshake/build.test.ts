import { describe, expect, it } from 'vitest';
import { type Build, ownBuild } from '../capabilities.ts';
import { peerOf } from '../peer.ts';
import type { Identity } from '../seams.ts';
import { seededEntropy } from '../testing/seeded-entropy.ts';
import { virtualClock } from '@muster/base/testing';
import { requestTo } from '../transport/memory.ts';
import { readBuild, writeBuild } from './build.ts';
import { reply } from './client.ts';
import { HandshakeAcceptor } from './handshake-acceptor.ts';
import { newIdentity } from './identity.ts';
import { parseRoleKey, formatRoleKey } from './role-key.ts';
import type { Transcript } from './transcript.ts';
import { answerOf, type Verdict } from './verdict.ts';

const secret = Buffer.from('one secret for all');
const entropy = seededEntropy('builds');
const address = 'ws://w.test:7101';
const later: Build = { version: '9.1.0-rc.1', capabilities: ['of-tomorrow', ...ownBuild.capabilities] };

/** A client and a listener of these builds, and what each learns about the other. */
function meet(client: Build, listener: Build, tamper = (header: string | undefined) => header) {
  const identity = (role: 'worker' | 'coordinator'): Identity => newIdentity(role, role, entropy);
  const authorities = () => new Set(['w.test:7101']);
  const options = { clock: virtualClock(), entropy, secret, authorities };
  const gate = new HandshakeAcceptor({ ...options, identity: identity('worker'), build: listener });
  const ask = (shown = {}): Verdict => gate.judge(requestTo('w.test:7101', shown));
  const dialler = { identity: identity('coordinator'), secret, build: client };
  const shown = reply(address, dialler, entropy, answerOf(ask()));
  const verdict = ask({ authorization: shown.authorization, build: tamper(shown.build) });
  return { verdict, answer: answerOf(verdict), verify: shown.verify };
}

describe('Two builds', () => {
  it.each<[string, Build, Build]>([
    ['of today', ownBuild, ownBuild],
    ['of today and tomorrow', ownBuild, later],
  ])('%s know their common capabilities', (_which, one, other) => {
    for (const [client, listener] of [
      [one, other],
      [other, one],
    ] as const) {
      const { verdict, answer, verify } = meet(client, listener);
      if (verdict.kind !== 'accepted') expect.fail('refused');
      const peers = [verdict.peer, verify(answer)];
      expect(peers.map(({ version }) => version)).toEqual([client.version, listener.version]);
      expect(peers.map(({ supports }) => supports('time-to-drain'))).toEqual([true, true]);
    }
  });

  it.each(['0.2.0', '0.5.9'])('refuse each other if one is %s, whichever dials, and say what to do', (version) => {
    const old = { ...ownBuild, version };
    const advice = `runs Muster ${version}, and Muster ${ownBuild.version} works only with 0.6 and later. Upgrade all`;
    for (const { answer, verify } of [meet(old, ownBuild), meet(ownBuild, old)])
      expect(() => verify(answer)).toThrow(
        expect.objectContaining({ code: 'version_mismatch', message: expect.stringContaining(advice) as string }),
      );
  });

  it('refuse a client that announces no build', () => {
    expect(meet(ownBuild, ownBuild, () => undefined).answer).toMatchObject({ status: 426, refused: 'version' });
  });

  it('reject a header that was changed on its way', () => {
    const change = (header = ''): string => header.replace('time', 'tame');
    expect(meet(ownBuild, ownBuild, change).answer).toMatchObject({ status: 403, refused: 'proof' });
    expect(meet(ownBuild, ownBuild, () => 'Rexi version="1"').answer).toMatchObject({ refused: 'proof' });
    const { answer, verify } = meet(ownBuild, ownBuild);
    expect(() => verify({ ...answer, build: change(answer.build) })).toThrow(
      expect.objectContaining({ code: 'unauthorized', detail: 'server build' }),
    );
  });
});

describe('The announcement of a build', () => {
  const about: Transcript = {
    role: 'observer',
    serverNonce: Buffer.alloc(32, 1),
    clientNonce: Buffer.alloc(32, 2),
    clientId: 'c',
    clientIncarnation: '0123456789abcdef',
    serverId: 'w',
    serverIncarnation: 'fedcba9876543210',
    authority: 'w.test:7101',
    binding: Buffer.of(),
  };

  it('can also be proved with the key of a role', () => {
    const key = parseRoleKey(formatRoleKey(secret, 'observer'));
    expect(readBuild('server', about, key, writeBuild('server', about, secret, ownBuild))).toEqual(ownBuild);
  });

  it('is valid only for its side and its handshake', () => {
    const header = writeBuild('client', about, secret, ownBuild);
    expect(readBuild('client', about, secret, header)).toEqual(ownBuild);
    expect(readBuild('server', about, secret, header)).toBeUndefined();
    expect(readBuild('client', { ...about, authority: 'x.test:1' }, secret, header)).toBeUndefined();
  });

  it('contains no invalid version, so that logs stay safe', () => {
    const odd = { version: 'x;<b>y', capabilities: ['of-tomorrow', 'No Name'] };
    const read = readBuild('client', about, secret, writeBuild('client', about, secret, odd));
    expect(read).toEqual({ version: '', capabilities: ['of-tomorrow'] });
  });
});

it('a peer supports what both builds have announced', () => {
  const party = { role: 'worker', id: 'w', incarnation: '0'.repeat(16) } as const;
  expect(peerOf(party, ownBuild, { ...ownBuild, capabilities: [] }).supports('time-to-drain')).toBe(false);
  expect(peerOf(party, ownBuild).supports('time-to-drain')).toBe(true);
});
