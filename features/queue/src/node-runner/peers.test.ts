import { ClusterError } from '@muster/base';
import type { NodeInfo } from '@muster/coordinator';
import { describe, expect, it } from 'vitest';
import { doubtOf, nodesOf } from './peers.ts';

describe('the peers of a runner', () => {
  it('have its own node once, however the list names it', () => {
    const own = { address: 'ws://127.0.0.1:7101', advertise: ['Node-A:80'], tls: undefined };
    const expected = [own.address, 'ws://node-b:80'];
    expect(nodesOf('ws://node-b:80', own)).toEqual(expected);
    expect(nodesOf(['ws://localhost:7101/', 'ws://node-a:80', 'ws://node-b:80'], own)).toEqual(expected);
  });

  it('have its own node under the names of its certificate, and only the listed one of them', () => {
    const certified = ['wss://gateway:443', 'wss://node-a:7101'];
    const own = { address: 'wss://0.0.0.0:7101', advertise: ['gateway:443', 'node-a:7101'], certified, tls: undefined };
    expect(nodesOf([], own)).toEqual([certified]);
    expect(nodesOf(['wss://node-b:7101', 'wss://node-a:7101'], own)).toEqual([certified[1], 'wss://node-b:7101']);
  });

  it('must all have answered or failed, and its own node must be among them', () => {
    const up = (id: string): NodeInfo => ({ id, state: 'up' }) as NodeInfo;
    const unheard = { address: 'ws://node-b:80', state: 'dialling' } as NodeInfo;
    const failed = { ...unheard, trouble: new ClusterError('unreachable', 'Refused.') };
    expect(doubtOf('a', [up('a'), unheard])).toMatch(/node-b:80 has not answered/);
    expect(doubtOf('a', [up('c'), failed])).toMatch(/not among the peers.*Refused/);
    expect(doubtOf('a', [up('a'), failed])).toBeUndefined();
  });
});
