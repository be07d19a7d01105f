// The interpreter of `muster-differ` programs: performs each action on a cluster or its model, and describes the
// results.
import type { ObjectRef } from '@muster/store';
import { isObjectRef } from '@muster/store';
import type { Action, Ask, Follow, Keep, Measure, Program, Query, Shelve, Talk } from './program.ts';
import { mapItems } from './map-items.ts';
import { read } from './read.ts';
import { textOfError } from './outcome.ts';
import type { Scene } from './scene.ts';
import { nodeAt, partsOf, placeOf, spreadOf } from './scene.ts';
import { textOf } from './text-of.ts';
import { make } from './values.ts';
import type { World } from './world.ts';

/** Performs a program. Returns the results of each action as lines of text. */
export async function perform({ actions }: Program, scene: Scene): Promise<string[][]> {
  const all: string[][] = [];
  for (const [at, action] of actions.entries())
    all.push(await performOne(action, { ...scene, name: `${scene.name}-${at}` }));
  return all;
}

async function performOne(action: Action, scene: Scene): Promise<string[]> {
  switch (action.do) {
    case 'ask':
      return [await scene.stuckDetector.settle(() => ask(action, scene.world))];
    case 'read':
      return read(action, scene);
    case 'measure':
      return [await scene.stuckDetector.settle(() => measure(action, scene.world))];
    case 'query':
      return [await scene.stuckDetector.settle(() => querySales(action, scene.world))];
    case 'map':
      return mapItems(action, scene);
    case 'talk':
      return talk(action, scene);
    case 'keep':
      return [await scene.stuckDetector.settle(() => keep(action, scene.world))];
    case 'shelve':
      return shelve(action, scene);
    case 'follow':
      return followAll(action, scene);
    case 'together': {
      const all = Array.from({ length: action.times }, () => action.actions).flat();
      const done = await Promise.all(all.map((one, at) => performOne(one, { ...scene, name: `${scene.name}-${at}` })));
      return done.flatMap((lines, at) => lines.map((line) => `${at}: ${line}`));
    }
  }
}

async function ask({ verb, job, script, given, place, over, partial, timeout }: Ask, world: World): Promise<string> {
  const options = { ...(partial && { partial }), ...(timeout && { timeout }) };
  const order = { script, given: given && make(given) };
  const outcome = ({ shard, value, error }: { shard?: unknown; value?: unknown; error?: unknown }): string =>
    `part ${String(shard)}: ${error === undefined ? textOf(value) : textOfError(error)}`;
  if (verb === 'all') {
    const { options: spread, by } = spreadOf(over);
    const all = await world.all(job, { ...order, by }, { ...options, ...spread });
    return all.map(outcome).toSorted().join('; ');
  }
  if (verb === 'broadcast') {
    const { replies, missing } = await world.broadcast(job, { ...order, by: 'node' }, options);
    return [...replies, ...missing].map(outcome).toSorted().join('; ');
  }
  if (verb === 'quorum') {
    const { value } = await world.quorum(job, order, { ...options, shard: String(place?.shard ?? 0) });
    return textOf(value);
  }
  return textOf(await world[verb](job, order, { ...options, ...placeOf(place) }));
}

interface Group {
  readonly key: readonly unknown[];
  readonly value: unknown;
}

async function measure({ rows: numbers, groups, level, over }: Measure, world: World): Promise<string> {
  const { options, by } = spreadOf(over);
  const parts = partsOf(over);
  const given = level === undefined ? {} : { groupLevel: level };
  const all = (await world.reduce('measured', { numbers, groups, parts, by }, { ...options, ...given })) as Group[];
  return textOf(all);
}

async function querySales(query: Query, world: World): Promise<string> {
  const { verb, over, direction, nulls, limit, least: min = 0 } = query;
  const { options, by } = spreadOf(over);
  const args = { query, parts: partsOf(over), by };
  if (verb === 'groups' || verb === 'streamed') {
    const selection = { where: [['rows', '>=', min]], orderBy: [{ field: 'revenue', direction }], limit };
    if (verb === 'streamed')
      return textOf(await world.groups('salesByDay', args, { ...options, ...selection }).toArray());
    return textOf(await world.reduce('salesByDay', args, { ...options, ...selection }));
  }
  const fields = [
    { field: 'price', direction, nulls, compare: 'number' },
    { field: 'day', direction: 'desc' },
    { field: 'id', compare: 'number' },
  ];
  const pages: unknown[][] = [];
  for (let startAfter: unknown; pages.length <= query.rows.length;) {
    const rows = world.merge('sales', args, { ...options, by: fields, limit, startAfter });
    pages.push(await rows.toArray());
    if (verb === 'merge' || pages.at(-1)?.length === 0) break;
    startAfter = verb === 'token' ? rows.pageToken?.() : JSON.parse(JSON.stringify(rows.bookmark));
  }
  return textOf(pages);
}

async function talk(
  { kind, messages, atOnce = false }: Talk,
  { world, name, stuckDetector }: Scene,
): Promise<string[]> {
  const actor = world.actor(kind, name);
  const send = (message: Talk['messages'][number]): Promise<string> =>
    stuckDetector.settle(async () => {
      if (message.say === 'all') {
        const rows: unknown[] = [];
        for await (const row of actor.stream('all')) if (rows.push(row) === message.leave) break;
        return textOf(rows);
      }
      const given = 'value' in message ? message.value : 'error' in message ? message.error : undefined;
      return textOf(await actor.call(message.say, given && make(given)));
    });
  if (atOnce) return Promise.all(messages.map(send));
  const all: string[] = [];
  for (const message of messages) all.push(await send(message));
  return all;
}

const valueOf = async (value: unknown): Promise<unknown> => (isObjectRef(value) ? value.get() : value);

/** Reads a value that is kept at its node, here and in a job on another node. Then drops it. */
async function keep({ value, how }: Keep, world: World): Promise<string> {
  const script = { steps: [{ do: 'give', value }] };
  const kept =
    how === 'put' || how === 'inside'
      ? await world.call(how, { value }, { result: how === 'inside' ? 'auto' : 'value' })
      : await world.call('list', { script }, { result: how });
  const found = await valueOf(kept);
  const { refs = [] } = (how === 'inside' ? found : {}) as { refs?: readonly ObjectRef[] };
  const all = [...(isObjectRef(kept) ? [kept] : []), ...refs];
  const seen = [];
  for (const ref of all) seen.push(await ref.get(), await world.call('readAt', { ref }, { node: nodeAt(1) }));
  await Promise.all(all.map((ref) => ref.drop()));
  // Its size decides where the value was kept. So only the value is compared.
  return how === 'auto'
    ? textOf(found)
    : textOf([how === 'inside' ? (found as { filler: unknown }).filler : found, seen.slice(-4)]);
}

/** Performs operations on a store, or on a Map in plain JavaScript. */
async function shelve({ in: kind, moves }: Shelve, { stores, stuckDetector }: Scene): Promise<string[]> {
  const shelf = await stores.shelf(kind);
  const keys = new Map<number, string>();
  const all: string[] = [];
  for (const { move, at, value } of moves) {
    const key = keys.get(at);
    const act = async (): Promise<unknown> => {
      if (move === 'put') return void keys.set(at, await shelf.put(make(value)));
      return key === undefined ? 'never put' : shelf[move](key);
    };
    all.push(`${move} ${at}: ${await stuckDetector.settle(async () => textOf(await act()))}`);
  }
  for (const key of keys.values()) await shelf.drop(key);
  return all;
}

/** Each follower gets all values in order, even if it started late. */
async function followAll({ values, followers, batch }: Follow, { stores, stuckDetector }: Scene): Promise<string[]> {
  const channel = await stores.channel(batch);
  const follow = (): Promise<string> =>
    stuckDetector.settle(async () => {
      const all: unknown[] = [];
      for await (const value of channel.follow()) all.push(value);
      return textOf(all);
    });
  const following = Array.from({ length: followers }, follow);
  const sent: string[] = [];
  for (const value of values)
    sent.push(await stuckDetector.settle(async () => textOf(await channel.send(make(value)))));
  await channel.close();
  return [...sent, ...(await Promise.all([...following, follow()]))];
}
