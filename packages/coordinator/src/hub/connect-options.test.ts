import { secretBytes } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { connect } from '../../../muster/src/cluster/connect.ts';
import { checkNodes, shardMap } from './connect-options.ts';

const badOptions = (says: RegExp) =>
  expect.objectContaining({ code: 'bad_options', message: expect.stringMatching(says) as string }) as Error;

describe('Invalid options are rejected with an explanation:', () => {
  it.each<[string, () => unknown, RegExp]>([
    ['no node', () => checkNodes([]), /at least one node/],
    ['an invalid address', () => checkNodes(['127.0.0.1:7101']), /not the address of a node/],
    ['a node without an address', () => checkNodes([[]]), /at least one address/],
    ['an address that two nodes share', () => checkNodes(['ws://a:1', ['ws://b:1', 'ws://a:1']]), /listed twice/],
    ['a repeated node', () => checkNodes(['ws://a:1', 'ws://a:1']), /listed twice/],
    [
      'a repeated node in another spelling',
      () => checkNodes(['ws://a:80', 'WS://A:080/']),
      /ws:\/\/a:80 is the same address/,
    ],
    ['a node instead of a list', () => checkNodes('a:1'), /nodes must be a list.*; got "a:1"/],
    ...['ws:', 'wss:', 'wss://a', 'ws://a', 'ws://a/', 'ws://a:99999', 'ws://a:0', 'ws://a:1/x', 7].map(
      (address): [string, () => unknown, RegExp] => [
        `the address ${address}`,
        () => checkNodes([address as string]),
        /not the address of a node; use e\.g\. "ws:\/\/127\.0\.0\.1:7101" or "wss:\/\/node-a:7101", with the port/,
      ],
    ),
    ['no secret', () => secretBytes(undefined), /secret must be the secret of the cluster's nodes/],
    ['a secret that is too short', () => secretBytes('short'), /at least 16/],
    ['a repeated shard', () => shardMap([1, 1].map((id) => ({ id, nodes: ['a'] }))), /contains shard 1 twice/],
    ['an invalid map', () => shardMap({ a: ['n'] } as never), /shards must be a list like/],
    ['a shard without an id', () => shardMap([{ nodes: ['a'] }] as never), /id of a shard must be .* got undefined/],
    ['a string instead of a shard', () => shardMap(['a'] as never), /id of a shard must be/],
    [
      'a shard with a node instead of a list',
      () => shardMap([{ id: 1, nodes: 'a' }] as never),
      /Shard 1 of the shard map has no nodes/,
    ],
    ['a shard with an empty node name', () => shardMap([{ id: 1, nodes: [''] }]), /Shard 1 .* invalid node name: ""/],
    [
      'a shard with a number as node name',
      () => shardMap([{ id: 1, nodes: [7] }] as never),
      /Shard 1 .* invalid node name: 7/,
    ],
    ['a shard with a repeated node', () => shardMap([{ id: 1, nodes: ['a', 'a'] }]), /Shard 1 .* lists node a twice/],
    ...[5, 'a-f', [1], [1, 2, 3], { from: 1 }].map((range): [string, () => unknown, RegExp] => [
      `the range ${JSON.stringify(range)}`,
      () => shardMap([{ id: 1, nodes: ['a'], range }] as never),
      /The range of shard 1 must be a pair like \[0, 9\]/,
    ]),
    ...[undefined, '2', Infinity, -1].map((version): [string, () => unknown, RegExp] => [
      `the version ${version}`,
      () => shardMap({ version, shards: [{ id: 1, nodes: ['a'] }] } as never),
      /The version of a shard map must be a non-negative integer/,
    ]),
    ['a shard without a node', () => shardMap([{ id: 1, nodes: [] }]), /Shard 1 of the shard map has no nodes/],
  ])('%s', (_which, check, says) => {
    expect(check).toThrow(badOptions(says));
  });

  it('valid options are accepted', () => {
    expect(checkNodes(['ws://a:1', 'ws://a:2/', 'ws://[::1]:1', 'wss://b:443'])).toHaveLength(4);
    expect(checkNodes(['ws://a:1', ['ws://b:1', 'ws://c:1']])).toEqual([['ws://a:1'], ['ws://b:1', 'ws://c:1']]);
    expect(secretBytes('  sixteen bytes are enough \n')).toHaveLength(24);
  });
});

describe('The options of connect', () => {
  const good = { nodes: ['ws://127.0.0.1:9'], secret: 'a secret of some length' };

  it.each<[string, unknown, RegExp]>([
    ['nothing', undefined, /Or set MUSTER_NODES/],
    ['an address', 'ws://127.0.0.1:9', /options of connect must be an object/],
    ['no nodes', { secret: good.secret }, /at least one node/],
    ['no secret', { nodes: good.nodes }, /secret must be the secret of the cluster's nodes/],
    [
      'room for no request',
      { ...good, admission: { running: 0 } },
      /admission\.running must be a positive integer .*; got 0/,
    ],
    ['an unknown limit', { ...good, admission: { queue: 1 } }, /Unknown option "admission\.queue" for connect/],
    [
      'too little memory',
      { ...good, memory: 1_000 },
      /memory must be an integer of at least 1048576 \(bytes\); got 1000/,
    ],
    ['a typo', { ...good, minnodes: 2 }, /Unknown option "minnodes" for connect; did you mean "minNodes"\?.*shards/],
    [
      'an option of another function',
      { ...good, listen: 1 },
      /Unknown option "listen" for connect; known options: nodes, secret/,
    ],
    ['TLS without certificates', { ...good, nodes: ['wss://a:1'] }, /wss:\/\/a:1 needs certificates; give tls/],
    ['an incomplete set of certificates', { ...good, tls: { ca: 'x', cert: 'y' } }, /tls\.key is missing/],
    [
      'a typo in the names of certificates',
      { ...good, tls: { ca: 'x', crt: 'y' } },
      /Unknown option "tls\.crt" for tls; did you mean "tls\.cert"/,
    ],
    ['missing certificate files', { ...good, tls: { ca: '/no', cert: 'y', key: 'z' } }, /"\/no" cannot be read/],
    ['an empty list of pins', { ...good, tls: { ca: 'x', cert: 'y', key: 'z', pins: [] } }, /tls\.pins must be a list/],
    [
      'a port for nodes without an address',
      { ...good, accept: { listen: '7200' } },
      /accept\.listen must be an address with a port, e\.g\. "0\.0\.0\.0:7200"; got "7200"/,
    ],
    [
      'a port for nodes that others can reach without encryption',
      { ...good, accept: { listen: '0.0.0.0:7200' } },
      /accept\.listen 0\.0\.0\.0:7200 can be reached .* give tls, listen on 127\.0\.0\.1, or set accept\.plaintext/,
    ],
    ['a number instead of a name', { ...good, id: 7 }, /id must be a non-empty string; got 7/],
    [
      'an invalid range',
      { ...good, shards: [{ id: 1, nodes: ['a'], range: 'a-f' }] },
      /range of shard 1 must be a pair like \[0, 9\].*got "a-f"/,
    ],
  ])('are rejected with an explanation: %s', async (_what, options, says) => {
    await expect(connect(options as never)).rejects.toEqual(badOptions(says));
  });

  it('are rejected before any dial if a range cannot be sent', async () => {
    const shards = [{ id: 1, nodes: ['a'], range: [0, () => 9] as const }];
    await expect(connect({ ...good, shards })).rejects.toMatchObject({
      code: 'not_serializable',
      detail: 'shard 1.range[1]',
    });
  });
});
