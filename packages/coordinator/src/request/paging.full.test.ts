import { rounds, seededEntropy } from '@muster/rexi/testing';
import type { Script, Step } from '../../../../tools/testkit/src/scripted/script.ts';
import { expect, it } from 'vitest';
import { up } from '../../test/up.ts';
import type { Bookmark } from '../contract/results.ts';
import { splitShard } from '../placement/change-ring.ts';
import type { Ring, RingShard } from '../placement/ring.ts';
import { checkedRing, idOf } from '../placement/ring.ts';

const nodes = ['w1', 'w2', 'w3', 'w4'];
const places = 24;
const end = 2 ** 32 - 1;
const sizeOfPlace = 2 ** 27;

/** Rows at hashes of the ring, with many equal keys. */
type Row = readonly [key: number, n: number];
const all = Array.from({ length: 72 }, (_, n): Row => [(n * 37) % 19, n]);
const order = (a: Row, b: Row): number => a[0] - b[0] || a[1] - b[1];

type Below = (n: number) => number;
function randomly(seed: string): Below {
  const bytes = Buffer.from(seededEntropy(seed).bytes(2 ** 14));
  let at = 0;
  return (n) => bytes.readUInt32BE((at = (at + 4) % bytes.length)) % n;
}

/** Ranges that cover each hash up to three times, so that shards overlap. */
function randomRing(below: Below): Ring {
  const shards = new Map<string, RingShard>();
  for (let tiling = below(3); tiling >= 0; tiling -= 1) {
    for (let at = 0, next = 0; at < places; at = next) {
      next = at + 1 + below(10);
      const range = [at * sizeOfPlace, next < places ? next * sizeOfPlace - 1 : end] as const;
      const copies = nodes.filter(() => below(4) === 0);
      shards.set(idOf(range), {
        id: idOf(range),
        range,
        nodes: copies.length === 0 ? [nodes[below(4)] as string] : copies,
      });
    }
  }
  return checkedRing({ version: 1, hash: 'sha256-32', shards: [...shards.values()] });
}

/**
 * Yields the rows of the range after the given row. Every third run fails somewhere, as long as failures are allowed.
 */
function sorted(below: Below, fate: { readonly fails: boolean }, ranged: boolean): Script {
  const steps = ({ shard }: { readonly shard: unknown }): Step[] => {
    const { range, after } = shard as { readonly range: readonly [number, number]; readonly after?: Row };
    const own = all.filter((row) => {
      const place = (row[1] % places) * sizeOfPlace;
      return range[0] <= place && place <= range[1] && (after === undefined || order(row, after) > 0);
    });
    const fails = fate.fails && below(3) === 0;
    const rows = own.sort(order).slice(0, fails ? below(own.length + 1) : Infinity);
    const given: Step[] = [
      { do: 'wait', ms: below(5) },
      { do: 'rows', rows, batch: 1 + below(4) },
    ];
    return fails ? [...given, { do: 'wait', ms: below(5) }, { do: 'fail' }] : given;
  };
  return { stream: true, isolation: 'shared', resumable: true, ranged, steps };
}

it.each(Array.from({ length: rounds(4) }, (_, seed) => seed))(
  'delivers each row once page by page, whatever fails or is split in between: ring %i',
  async (seed) => {
    const below = randomly(`pages ${seed}`);
    const ranged = below(4) > 0;
    const fate = { fails: true };
    let map = randomRing(below);
    const { world, cluster } = await up(nodes, { shards: map, scripts: () => ({ rows: sorted(below, fate, ranged) }) });
    const found: Row[] = [];
    let mark: Bookmark | undefined;
    for (let page = 0, isOver = false; !isOver; page += 1) {
      expect(page).toBeLessThan(60);
      fate.fails = page < 20;
      if (below(8) === 0) {
        const split = splitShard(map, map.shards[below(map.shards.length)]?.id ?? '');
        // Shards overlap here, so a half may be there already, and a map must not have it twice.
        if (new Set(split.shards.map(({ id }) => id)).size === split.shards.length) cluster.reshard((map = split));
      }
      const stream = cluster[below(2) === 0 ? 'cover' : 'scatter']<Row>('rows', undefined, {
        merge: { compare: order },
        limit: 1 + below(9),
        // If shards could only answer as a whole, some might be able to resume while no shard covers the rest.
        partial: ranged && below(2) === 0,
        ...(below(4) === 0 ? { exclusive: true } : { race: below(2) === 0 }),
        ...(mark && { startAfter: mark }),
      });
      const rows: Row[] = [];
      const reading = stream.batches();
      const read = async (): Promise<boolean> => {
        for await (const some of reading) rows.push(...some);
        return rows.length === 0 && stream.missing.length === 0;
      };
      isOver = await world.run(read().catch(() => false));
      expect(rows).toEqual(rows.toSorted(order));
      found.push(...rows);
      // As if the caller had stored it for much later.
      if (stream.bookmark !== undefined) mark = JSON.parse(JSON.stringify(stream.bookmark)) as Bookmark;
    }
    expect(found.sort((a, b) => a[1] - b[1])).toEqual(all);
  },
);
