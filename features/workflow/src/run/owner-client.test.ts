import * as base from '@muster/base';
import { virtualClock } from '@muster/rexi/testing';
import { tmpdir } from 'node:os';
import { expect, it, vi } from 'vitest';
import { clusterHere } from '../../test/cluster-here.ts';
import { documentSuite } from '../../test/document-suite.ts';
import { OwnerClient, type WithActors } from './owner-client.ts';
import { Run } from './run.ts';

const tooLarge = new base.ClusterError('not_serializable', 'The result is too large.');
const lost = new base.ClusterError('executor_lost', 'The owner was lost.');
const question = { is: 'values', path: '/*.text' } as const;

/** An owner whose answers fit in no message. Each of its streams has the next list of rows, and throws an error among them. */
function ownerWith(...streams: unknown[][]): OwnerClient {
  async function* stream(): AsyncGenerator {
    for (const value of streams.shift() ?? []) {
      if (value instanceof Error) throw value;
      yield { is: 'value', value };
    }
  }
  return new OwnerClient({ actor: () => ({ call: () => Promise.reject(tooLarge), stream }) }, 'r');
}

documentSuite('behind the messages of its owner', () => {
  const cluster = clusterHere({}, tmpdir());
  return { open: (run) => new Run(cluster, { run }).document };
});

it('A large list is read from its start again if its owner is lost halfway', async () => {
  expect(await ownerWith([1, 'a', lost], [2, 'a', 'b']).ask(question)).toEqual({ revision: 2, value: ['a', 'b'] });
});

it('No node is blamed if the question is what is too large', async () => {
  await expect(ownerWith([tooLarge]).ask(question)).rejects.toBe(tooLarge);
});

it('A watcher gets each change once if another owner takes over in the middle of a step', async () => {
  const step = { revision: 1, changes: [{ id: 'a' }, { id: 'b' }] };
  const steps = ownerWith([{ id: 'a' }, lost], [...step.changes, { ...step, changes: [] }]).watch(
    0,
    new AbortController().signal,
  );
  expect((await steps.next()).value).toEqual(step);
});

it('A watcher that has seen no change yet gets those that were made while it had lost the owner', async () => {
  const cluster = clusterHere({}, tmpdir());
  const { document } = new Run(cluster, { run: 'watched' });
  const cut = new AbortController();
  const flaky: WithActors = {
    actor: (kind, key) => ({
      ...cluster.actor(kind, key),
      async *stream(handler, args, options) {
        if (cut.signal.aborted) return yield* cluster.actor(kind, key).stream(handler, args, options);
        yield* cluster.actor(kind, key).stream(handler, args, { signal: cut.signal });
        throw new base.ClusterError('down', 'The node is lost.');
      },
    }),
  };
  const clock = virtualClock();
  const first = new Run(flaky, { run: 'watched', clock }).document.watch()[Symbol.asyncIterator]().next();
  await clock.pass(1);
  cut.abort();
  await clock.pass(1);
  await document.update((change) => change.ensure('/approved'));
  await clock.pass(50);
  await document.update((change) => change.ensure('/later'));
  expect((await first).value).toMatchObject({ changes: [{ path: '/approved' }] });
});

it('A process stays alive while it waits to ask a lost owner again', async () => {
  const clock = virtualClock();
  const retry = vi.spyOn(base, 'retry');
  const call = vi.fn<() => Promise<unknown>>().mockRejectedValueOnce(lost).mockResolvedValue({ is: 'value' });
  const asking = new OwnerClient({ actor: () => ({ call, stream: async function* () {} }) }, 'r', clock).value('facts');
  await clock.pass(50);
  await asking;
  const waits = retry.mock.calls.filter(([, options]) => options.clock === clock);
  expect(waits.map(([, options]) => options.holdsProcess)).toEqual([true]);
});

it.each([
  ['dialling', { trouble: lost }],
  ['opening', { state: 'up' }],
] as const)(
  'No message is sent until a node that may have the owner has answered or failed: %s',
  async (state, outcome) => {
    const node = { name: 'far', state, trouble: undefined };
    const sent: string[] = [];
    const call = async (handler: string) => (sent.push(handler), { is: 'value' });
    async function* stream(handler: string): AsyncGenerator {
      yield sent.push(handler);
    }
    const nodes = vi.fn<() => (typeof node)[]>(() => [node]);
    const client = new OwnerClient({ actor: () => ({ call, stream }), nodes }, 'r');
    const rows = client.stream('hold', undefined, new AbortController().signal)[Symbol.asyncIterator]();
    const asking = Promise.all([client.value('facts'), rows.next()]);
    await vi.waitUntil(() => sent.length > 0 || nodes.mock.calls.length > 2);
    expect(sent).toEqual([]);
    Object.assign(node, outcome);
    await asking;
    expect(sent).toEqual(['facts', 'hold']);
  },
);

it('A node that has outgrown a message says so, and can be found and made smaller', async () => {
  const cluster = clusterHere({}, tmpdir());
  const small = (answer: unknown): unknown => {
    if (JSON.stringify(answer).length > 1_500)
      throw new base.ClusterError('not_serializable', 'row.value.fields is not serializable');
    return answer;
  };
  const actor: WithActors['actor'] = (kind, key) => ({
    call: async (...call) => small(await cluster.actor(kind, key).call(...call)),
    async *stream(...call) {
      for await (const row of cluster.actor(kind, key).stream(...call)) yield small(row);
    },
  });
  const { document } = new Run({ actor }, { run: 'large' });
  const set = (fields: Record<string, unknown>) =>
    document.update(async (change) => change.set(await change.ensure('/outputs'), fields));
  await set({ a: 'x'.repeat(1_000) });
  const changes = document.watch({ after: 1 })[Symbol.asyncIterator]();
  await set({ b: 'x'.repeat(1_000) });
  for (const read of [() => document.one('/outputs'), () => document.export(), () => changes.next()])
    await expect(read()).rejects.toThrow(/^The fields of one node have more than 16711680 bytes/);
  await set({ a: undefined });
  expect(Object.keys((await document.one('/outputs')).fields)).toEqual(['b']);
});
