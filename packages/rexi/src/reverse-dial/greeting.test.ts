import { describe, expect, it } from 'vitest';
import { authorityOf } from '../handshake/authority.ts';
import { readAnswer, readGreeting, readRefusal, writeAnswer, writeGreeting, writeRefusal } from './greeting.ts';
import { isWaitingName, waitingAddress, waitingName } from './waiting-name.ts';

const secret = Buffer.from('a secret that only this cluster knows');
const greeting = { secure: true, nonce: new Uint8Array(32).fill(7) };

describe('The lines on a connection that a node has opened', () => {
  it('arrive as they were written', () => {
    expect(readGreeting(writeGreeting(greeting))).toEqual({ secure: true, nonce: Buffer.from(greeting.nonce) });
    expect(readAnswer(writeAnswer('Knoten ä 1', greeting, secret), greeting, secret)).toEqual({ id: 'Knoten ä 1' });
    expect(readRefusal(writeRefusal('proof', 'Why\nnot?'))).toEqual({ reason: 'proof', text: 'Why?not?' });
  });

  it.each([
    ['nonce', { ...greeting, nonce: new Uint8Array(32) }, secret],
    ['kind of link', { ...greeting, secure: false }, secret],
    ['secret', greeting, Buffer.from('the secret of another cluster')],
  ])('prove nothing with another %s', (_what, other, otherSecret) => {
    expect(readAnswer(writeAnswer('a', greeting, secret), other, otherSecret)).toEqual({ refused: 'proof' });
  });

  it('do not prove another id', () => {
    const line = writeAnswer('a', greeting, secret).replace(/^a/, 'b');
    expect(readAnswer(line, greeting, secret)).toEqual({ refused: 'proof' });
  });

  it.each(['', 'rexi-wait.2 tls AAAA', 'HTTP/1.1 400 Bad Request', writeGreeting(greeting).replace('tls', 'ssl')])(
    'are no greeting: %j',
    (line) => expect(readGreeting(line)).toBeUndefined(),
  );
});

describe('The name of a node that dials', () => {
  it.each([
    ['edge-1', 'ws://edge-1.rexi.alt:80'],
    ['10.0.0.1', 'ws://10.0.0.1.rexi.alt:80'],
    ['Edge', 'ws://id-45646765.rexi.alt:80'],
    ['id-1', 'ws://id-69642d31.rexi.alt:80'],
    ['a_b', 'ws://id-615f62.rexi.alt:80'],
    ['xn--a', 'ws://id-786e2d2d61.rexi.alt:80'],
  ])('%s leads to %s, which is valid and its own', (id, address) => {
    expect(waitingAddress(id, 'ws')).toBe(address);
    expect(authorityOf(address)).toBe(waitingName(id));
    expect(isWaitingName(waitingName(id))).toBe(true);
  });

  it('is no name that the DNS may have', () => {
    expect(['edge-1.rexi.alt.example.org:80', 'rexi.alt.test:80'].some(isWaitingName)).toBe(false);
  });
});
