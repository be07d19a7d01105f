import { describe, expect, it } from 'vitest';
import { inDoubt } from './missing-logs.ts';

describe('The error for a log that may be on another node', () => {
  const silent = [{ node: 'n1', why: 'silent', store: 'a' }] as const;

  it('advises giving up a node that does not answer', () => {
    expect(inDoubt('cart/ada', silent).message).toMatch(/n1 does not answer\..*muster actors give-up n1$/);
  });

  it('does not advise that where the owner of the node will start it again', () => {
    expect(inDoubt('cart/ada', silent, { advisesGiveUp: false }).message).toMatch(/n1 does not answer\.$/);
  });

  it('advises it there too, once the node has come back without its logs', () => {
    const replaced = [{ node: 'n1', why: 'replaced', store: 'a' }] as const;
    expect(inDoubt('cart/ada', replaced, { advisesGiveUp: false }).message).toMatch(/give-up n1$/);
  });
});
