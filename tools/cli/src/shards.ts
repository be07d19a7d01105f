import { messageOf } from '@muster/base';
import { readGiven, readInput } from '@muster/base/os';
import { badUsage, option, toggle } from '@muster/base/cli';
import { many, percent, table } from '@muster/base/text';
import type { Column } from '@muster/base/text';
import type { NodeShare, Ring, Shard, ShardMap } from '@muster/coordinator';
import { checkedMap, shardOf, sharesOf } from '@muster/coordinator';
import { command } from './command.ts';

/** `muster shards`: prints a shard map, and how evenly it spreads the shards. */
export const shards = command({
  says: 'prints a shard map, and how even it is',
  about:
    'prints the shard map in FILE: the nodes of each shard, the share of each node, and how even that is. FILE has the map as JSON, as connect takes it; - reads it from standard input. It names gaps in a ring.',
  forms: { 'muster shards FILE [options]': 'as in: muster shards map.json --key Kyoto' },
  flags: {
    key: option('KEY', 'only the shard of this key, if the map is a ring'),
    json: toggle('prints the share of each node, one JSON object a line'),
  },
  takesPositionals: true,
  run(args, terminal) {
    const [file, ...more] = args.words;
    if (file === undefined || more.length > 0) throw badUsage('Name one file with a shard map, or - (see --help).');
    const map = mapIn(file);
    const { key } = args;
    const lines = key === undefined ? (args.json ? jsonLines(map) : mapLines(map)) : keyLines(map, key);
    terminal.out(`${lines.join('\n')}\n`);
    return 0;
  },
});

export function mapIn(file: string): ShardMap {
  let given: unknown;
  try {
    given = JSON.parse(file === '-' ? readInput() : readGiven(file));
  } catch (error) {
    throw badUsage(`${file} cannot be read as a shard map: ${messageOf(error)}.`);
  }
  return checkedMap(given as ShardMap);
}

function isRing(map: ShardMap): map is Ring {
  return map.hash !== undefined;
}

function keyLines(map: ShardMap, key: string): string[] {
  if (!isRing(map)) throw badUsage('This map is not a ring, so --key does not work.');
  const { id, nodes } = shardOf(map, key);
  return [`${key} is in shard ${id}, on ${nodes.join(', ')}`];
}

const shareColumns: readonly Column<NodeShare>[] = [
  { head: 'NODE', of: ({ node }) => node },
  { head: 'COPIES', of: ({ copies }) => copies, right: true },
  { head: 'FIRST', of: ({ first }) => first, right: true },
  { head: 'SHARE', of: ({ share }) => percent(share), right: true },
];

const rangeColumn: Column<Shard> = { head: 'SHARE', of: ({ range }) => percent(sizeOf(range)), right: true };

/** A map in lines for people: the shards, the nodes, and a sentence. */
export function mapLines(map: ShardMap): string[] {
  const { version, shards: all } = map;
  const columns: Column<Shard>[] = [
    { head: 'SHARD', of: ({ id }) => id },
    ...(isRing(map) ? [rangeColumn] : []),
    { head: 'NODES', of: ({ nodes }) => nodes.join(' ') },
  ];
  const shares = sharesIn(map);
  return [
    `version ${version}: ${many(all.length, 'shard')} on ${many(shares.length, 'node')}`,
    '',
    ...table(columns, all),
    '',
    ...table(shareColumns, shares),
    '',
    evenness(shares),
  ];
}

function jsonLines(map: ShardMap): string[] {
  return sharesIn(map).map((share) => JSON.stringify(share));
}

/** If the map is not a ring, every shard counts the same. */
function sharesIn(map: ShardMap): NodeShare[] {
  if (isRing(map)) return sharesOf(map);
  const { length } = map.shards;
  const names = [...new Set(map.shards.flatMap(({ nodes }) => nodes))];
  const shares = names.map((node) => {
    const copies = map.shards.filter(({ nodes }) => nodes.includes(node)).length;
    const first = map.shards.filter(({ nodes }) => nodes[0] === node).length;
    return { node, copies, first, share: copies / length };
  });
  return shares.sort((a, b) => b.share - a.share);
}

function evenness(shares: readonly NodeShare[]): string {
  const all = shares.map(({ share }) => share);
  const even = all.reduce((sum, share) => sum + share, 0) / all.length;
  const [most, least] = [Math.max(...all), Math.min(...all)];
  if (most - least < 1e-6) return `Even: each node has ${percent(even)}.`;
  return `An even spread is ${percent(even)} per node. The fullest node has ${(most / even).toFixed(2)} times that, the emptiest ${(least / even).toFixed(2)} times.`;
}

function sizeOf(range: Shard['range']): number {
  const [first, last] = range as readonly [number, number];
  return (last - first + 1) / 2 ** 32;
}
