import { describe, expect, it } from 'vitest';
import { formatRoleKey, parseRoleKey } from '../handshake/role-key.ts';
import { writeAnswer } from './greeting.ts';
import { readNode, readQuestion, writeNode, writeQuestion } from './operator-lines.ts';

const secret = Buffer.from('a secret that only this cluster knows');
const greeting = { secure: true, nonce: new Uint8Array(32).fill(7) };

describe('The lines between an operator and a service', () => {
  it.each([{ role: 'observer' }, { role: 'operator', id: 'Knoten ä 1' }] as const)('arrive: %j', (question) => {
    const key = parseRoleKey(formatRoleKey(secret, question.role));
    for (const credential of [secret, key])
      expect(readQuestion(writeQuestion(question, greeting, credential), greeting, secret)).toEqual(question);
  });

  it('name nodes with any id', () => {
    expect(readNode(writeNode('Knoten ä 1'))).toBe('Knoten ä 1');
    expect(['end', 'node', 'node a b', 'node %'].map(readNode)).toEqual(Array.from({ length: 4 }));
  });

  it.each([
    ['nonce', { ...greeting, nonce: new Uint8Array(32) }, secret],
    ['kind of link', { ...greeting, secure: false }, secret],
    ['secret', greeting, Buffer.from('the secret of another cluster')],
  ])('prove nothing with another %s', (_what, other, otherSecret) => {
    const line = writeQuestion({ role: 'observer', id: 'a' }, greeting, secret);
    expect(readQuestion(line, other, otherSecret)).toEqual({ refused: 'proof' });
  });

  it('do not prove another node or role', () => {
    const line = writeQuestion({ role: 'observer', id: 'a' }, greeting, secret);
    for (const forged of [line.replace(' a ', ' b '), line.replace('observer', 'operator')])
      expect(readQuestion(forged, greeting, secret)).toEqual({ refused: 'proof' });
  });

  it('are told from the answer of a node, whatever its id', () => {
    for (const id of ['list', 'reach', 'a b'])
      expect(readQuestion(writeAnswer(id, greeting, secret), greeting, secret)).toBeUndefined();
    expect(readQuestion(`list coordinator ${'A'.repeat(43)}`, greeting, secret)).toBeUndefined();
  });
});
