import { describe, expect, it } from 'vitest';
import { up } from '../../test/up.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';

const shards = [
  { id: 'a', nodes: ['w1'] },
  { id: 'b', nodes: ['w1'] },
];

/** Options as a JavaScript caller may pass them. */
type Ask = (cluster: Cluster) => Promise<unknown>;
const anything = (options: unknown): never => options as never;
const call =
  (options: unknown): Ask =>
  async (cluster) =>
    cluster.call('answer', 1, anything(options));
const stream =
  (options: unknown): Ask =>
  async (cluster) =>
    cluster.stream('count', 1, anything(options)).toArray();
const scatter =
  (options: unknown): Ask =>
  async (cluster) =>
    cluster.scatter('count', 1, anything(options)).toArray();
const rows =
  (verb: 'merge' | 'unordered', options: unknown): Ask =>
  async (cluster) =>
    cluster[verb]('count', 1, anything(options)).toArray();
const reduce =
  (options: unknown): Ask =>
  async (cluster) =>
    cluster.reduce('count', 1, anything(options));
const ask =
  (verb: 'hedged' | 'quorum' | 'all' | 'broadcast', options: unknown): Ask =>
  async (cluster) =>
    cluster[verb]('answer', 1, anything(options));
const traceparent = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';
const sum = { initial: 0, reduce: (a: number, b: number) => a + b };

describe('rejects a wrong request before anything is sent, and says what to do', () => {
  it.each<[string, Ask, RegExp]>([
    ['scatter without a shard map', scatter({ over: 'shards' }), /no shard map.*shards.*over: 'nodes'/],
    ['scatter over an unknown target', scatter({ over: 'node' }), /over must be 'shards', 'nodes' or a list/],
    ['merge by a string', scatter({ merge: 'n' }), /merge must be an object, e\.g\. \{ by: 'n' \}.*got "n"/],
    ['merge by a function', scatter({ merge: () => 0 }), /merge must be an object.*got a function/],
    ['merge by a function as field', scatter({ merge: { by: () => 0 } }), /merge\.by must be.*compare/],
    ['merge by an empty field name', scatter({ merge: { by: '' } }), /merge\.by must be/],
    [
      'merge by an unknown comparison',
      scatter({ merge: { compare: 'n' } }),
      /merge\.compare must be a function.*'codepoint'/,
    ],
    ['merge by two orders', scatter({ merge: { by: 'n', compare: () => 0 } }), /merge\.by cannot be combined with/],
    ['merge in an unknown direction', scatter({ merge: { direction: 'down' } }), /merge\.direction must be 'asc' or/],
    ['merge with a typo', scatter({ merge: { bye: 'n' } }), /Unknown option "merge\.bye".*mean "merge\.by"/],
    ['call with shard and node', call({ shard: 'a', node: 'w1' }), /shard, node and key cannot be combined/],
    ['stream with shard and node', stream({ shard: 'a', node: 'w1' }), /shard, node and key cannot be combined/],
    ['reduce without a function', reduce({ initial: 0 }), /reduce must be a function/],
    ['reduce without an initial value', reduce({ reduce: sum.reduce }), /initial/],
    ['reduce with a negative groupLevel', reduce({ groupLevel: -1 }), /groupLevel must be a non-negative integer/],
    [
      'reduce with a condition on an element of the key that groupLevel cuts off',
      reduce({ groupLevel: 1, where: [[1, '=', 'Bern']] }),
      /where names the index 1 of the key, which groupLevel 1 cuts off/,
    ],
    ['reduce with maxGroups 0', reduce({ maxGroups: 0 }), /maxGroups must be a positive integer/],
    [
      'reduce with a string as combiner',
      reduce({ combine: { n: 'sum' } }),
      /combine must be an object with a function/,
    ],
    ['reduce with a limit', reduce({ ...sum, limit: 1 }), /Unknown option "limit" for reduce/],
    [
      'reduce with a function and groupLevel',
      reduce({ ...sum, groupLevel: 1 }),
      /"groupLevel" for reduce with a function/,
    ],
    ['prefer with a typo', scatter({ prefer: ['locla'] }), /element of prefer must be 'local' or.*got "locla"/],
    ['prefer as a string', scatter({ prefer: 'local' }), /prefer must be a list.*got "local"/],
    ['call with a typo', call({ timeOut: 1 }), /Unknown option "timeOut" for call.*did you mean "timeout"\?.*priority/],
    [
      'call with an option of scatter',
      call({ over: 'nodes' }),
      /Unknown option "over" for call; known options: signal/,
    ],
    ['hedged with a share above 1', ask('hedged', { share: 2 }), /share must be a number from 0 to 1.*got 2/],
    ['hedged with a typo', ask('hedged', { shares: 1 }), /Unknown option "shares" for hedged; did you mean "share"/],
    ['quorum of 0', ask('quorum', { read: 0 }), /read must be a positive integer/],
    ['quorum at a node', ask('quorum', { node: 'w1' }), /Unknown option "node" for quorum/],
    ['quorum with shard and key', ask('quorum', { shard: 'a', key: 'k' }), /cannot be combined/],
    ['all with merge', ask('all', { merge: {} }), /Unknown option "merge" for all/],
    ['broadcast over some nodes', ask('broadcast', { over: ['a'] }), /Unknown option "over" for broadcast/],
    [
      'merge with an invalid locale',
      scatter({ merge: { compare: 'locale', locale: '?' } }),
      /merge\.locale must be a lang/,
    ],
    [
      'merge with a locale but without collation',
      scatter({ merge: { by: 'n', locale: 'de' } }),
      /merge\.locale requires/,
    ],
    ['startAfter with a wrong value', scatter({ startAfter: 7 }), /startAfter must be the page.* bookmark/],
    ['startAfter of a newer version', scatter({ startAfter: { version: 2, parts: [] } }), /with version 1/],
    [
      'startAfter with half a bookmark',
      scatter({ startAfter: { parts: [{ shard: 'a' }] } }),
      /startAfter must be the page.* bookmark/,
    ],
    ['merge() with a typo', rows('merge', { bye: 'n' }), /Unknown option "bye" for merge; did you mean "by"/],
    ['merge() with an option of scatter', rows('merge', { merge: { by: 'n' } }), /Unknown option "merge" for merge/],
    ['unordered with merge', rows('unordered', { merge: { by: 'n' } }), /Unknown option "merge" for unordered/],
    ['actor with a typo', async (to) => to.actor('index', 'k', anything({ nod: 'a' })), /"nod" for actor; did you/],
    [
      'actor with a string as options',
      async (to) => to.actor('index', 'k', anything('a')),
      /options of actor must be an object/,
    ],
    ['scatter with a fractional skip', scatter({ skip: 0.5 }), /skip must be a non-negative integer/],
    [
      'retry for an unknown code',
      call({ retry: { dwn: 1 } }),
      /Unknown option "retry\.dwn".*did you mean "retry\.down"/,
    ],
    ['retry without a limit', call({ retry: { down: Infinity } }), /retry\.down must be a non-negative integer/],
    ['retry with a number', call({ retry: 3 }), /retry must be an object with retries per error code/],
    ['exclusive with race', scatter({ race: true, exclusive: true }), /exclusive cannot be combined with race/],
    ['exclusive with hedged', ask('hedged', { exclusive: true }), /exclusive cannot be combined with hedged/],
    ['exclusive with quorum', ask('quorum', { exclusive: true }), /exclusive cannot be combined with quorum/],
    ['stream with a typo', stream({ limt: 1 }), /Unknown option "limt" for stream.*did you mean "limit"\?/],
    ['scatter with a typo', scatter({ partail: true }), /did you mean "partial"\?/],
    ['call with a string as options', call('w1'), /options of call must be an object; got "w1"/],
    ['call with null', call(null), /options of call must be an object; got null/],
    ['call with an invalid signal', call({ signal: new AbortController() }), /signal must be an AbortSignal/],
    ['call with an invalid callback', call({ onLog: console }), /onLog must be a function/],
    [
      'call with an unknown result option',
      call({ result: 'ref' }),
      /result must be 'value', 'key', 'auto' or \{.*\}; got "ref"/,
    ],
    ['call with an empty result option', call({ result: {} }), /result\.inlineUpTo is missing/],
    [
      'call with half a byte as result size',
      call({ result: { inlineUpTo: 0.5 } }),
      /result\.inlineUpTo must be an integer/,
    ],
    [
      'call with a result size above the maximum',
      call({ result: { inlineUpTo: 16_711_681 } }),
      /inlineUpTo must be .* 0 to 16711680 \(bytes\); got/,
    ],
    ['call with a negative result size', call({ result: { inlineUpTo: -1 } }), /inlineUpTo must be .* got -1/],
    ['call with a typo in the result option', call({ result: { inlineUpto: 1 } }), /did you mean "result\.inlineUpTo"/],
    ['call with a list as result option', call({ result: ['key'] }), /result must be 'value', 'key', 'auto' or/],
    ['stream with a result size', stream({ result: { inlineUpTo: 1 } }), /Unknown option "result" for stream/],
    ['call with a string as trace', call({ trace: traceparent }), /trace must be an object; got "00-4bf9/],
    ['call with an invalid trace', call({ trace: { traceparent: 'x' } }), /trace\.traceparent must be .*W3C.*got "x"/],
    [
      'stream with an all-zero trace',
      stream({ trace: { traceparent: `00-${'0'.repeat(32)}-00f067aa0ba902b7-01` } }),
      /trace\.traceparent must be/,
    ],
    [
      'scatter with a trace state but no trace',
      scatter({ trace: { tracestate: 'a=b' } }),
      /tracestate requires trace\.traceparent/,
    ],
    [
      'reduce with an invalid trace state',
      reduce({ ...sum, trace: { traceparent, tracestate: 'a' } }),
      /trace\.tracestate must be a/,
    ],
    [
      'call with a line break in the correlation id',
      call({ trace: { correlationId: 'a\nb' } }),
      /correlationId must be a string of 1 to 128/,
    ],
    [
      'call with a typo in the trace',
      call({ trace: { traceParent: traceparent } }),
      /did you mean "trace\.traceparent"/,
    ],
    ['call with a string as timeout', call({ timeout: '5' }), /timeout must be .*milliseconds.*got "5"/],
    ['stream with a fractional limit', stream({ limit: 0.5 }), /limit must be a non-negative integer \(rows\)/],
    ['race with a wrong type', scatter({ race: 'yes' }), /race must be true or false/],
    ['call without a job name', async (cluster) => cluster.call(anything(undefined)), /name of a job must be a string/],
    ['call with a name that is too long', async (cluster) => cluster.call('j'.repeat(129)), /1 to 128 bytes; got 129/],
    [
      'request with a name that is too long',
      async (cluster) => cluster.request('w1', 'q'.repeat(129) as 'stats'),
      /1 to 128 bytes; got/,
    ],
  ])('%s', async (_which, ask, says) => {
    const { world, cluster } = await up(['w1']);
    const refused = await world.run(ask(cluster).catch((error: unknown) => error));
    expect(refused).toMatchObject({ code: 'bad_options', message: expect.stringMatching(says) as string });
    expect(world.started).toEqual([]);
  });

  it('scatter over an empty shard map', async () => {
    const { world, cluster } = await up(['w1'], { shards: [] });
    expect(await world.failure(scatter({ over: 'shards' })(cluster))).toBe('bad_options');
  });

  it('scatter over a duplicate shard', async () => {
    const { world, cluster } = await up(['w1'], { shards });
    const refused = await world.run(scatter({ over: ['a', 'a'] })(cluster).catch((error: unknown) => error));
    expect(refused).toMatchObject({
      code: 'bad_options',
      message: expect.stringMatching(/names shard a twice/) as string,
    });
  });

  it('accepts undefined options', async () => {
    const { world, cluster } = await up(['w1'], { shards });
    const blank = anything({ timeout: undefined, shard: undefined, node: 'w1', signal: undefined, result: undefined });
    expect(await world.run(cluster.call('answer', 1, blank))).toBe(1);
    expect(await world.run(cluster.reduce('count', {}, { initial: 0, reduce: (n: number) => n + 1 }))).toBe(6);
  });
});
