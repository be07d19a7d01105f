// @ts-check
import { compare, isMeasured } from '../harness/compare.mjs';
import { progress } from '../harness/report.mjs';
import { startMuster } from '../muster/cluster.mjs';
import { nameOf } from '../muster/node.mjs';

export const about =
  'merges of 64 streams, hedging around a slow node, what many streams take, small requests beside a huge one';

const servers = 4;

/** @typedef {import('../harness/side.mjs').Side} Side */

/** @param {{ rounds: number, quick: boolean }} options */
export async function run({ rounds, quick }) {
  const muster = await startMuster({ bench: 'gather', servers, lane: 2_048 });
  const results = await merges(muster, rounds);
  results.push(...(await hedging(muster, rounds, quick ? 600 : 2_000)));
  results.push(...(await besides(rounds)));
  await muster.close();
  for (const streams of [64, 512, 4_096]) {
    if (isMeasured(`gather/memory-${streams}`)) results.push(await memory(streams, quick ? 2_000 : 5_000));
  }
  return results;
}

/** The same side under another name. @param {Side} side @param {string} name @returns {Side} */
function named(side, name) {
  return { ...side, name };
}

/** @param {Side} muster @param {number} rounds */
async function merges(muster, rounds) {
  const first = { task: 'first', limit: 10, ms: 500 };
  const all = { task: 'all', count: 1_000_000 };
  const unordered = named(muster, 'the same unordered');
  return [
    ...(await compare({
      label: 'gather/merge-64/10',
      sides: [
        [muster, { ...first, merge: true }],
        [unordered, { ...first, merge: false }],
      ],
      wanted: [{ name: 'gather/merge-64/10', figure: 'p50', unit: 'ms', better: 'lower' }],
      rounds,
      warmUp: 3,
    })),
    ...(await compare({
      label: 'gather/merge-64/1e6',
      sides: [
        [muster, { ...all, merge: true }],
        [unordered, { ...all, merge: false }],
      ],
      wanted: [{ name: 'gather/merge-64/1e6', figure: 'rows', unit: 'rows/s', better: 'higher' }],
      rounds,
      // Thirteen processes share the processors, so that single rounds differ by more than the merge costs.
      time: 60_000,
      warmUp: 2,
    })),
  ];
}

/**
 * Calls of 2 ms while one of four nodes takes 20 times that, which placement soon learns; and while one in fifty runs does so anywhere,
 * which nobody can foresee.
 * @param {Side} muster @param {number} rounds @param {number} calls
 */
async function hedging(muster, rounds, calls) {
  const order = { task: 'hedged', calls, inFlight: 4, how: 'hedged' };
  const healthy = named(muster, 'not hedged, all healthy');
  const results = [];
  for (const [label, trouble] of /** @type {const} */ ([
    ['gather/hedged', { slowed: nameOf(0) }],
    ['gather/hedged-stalls', { stalls: 0.02 }],
  ])) {
    const wanted = [
      { figure: 'p50', unit: 'ms' },
      { figure: 'p99', unit: 'ms' },
      { figure: 'extra', unit: '% extra' },
      ...('slowed' in trouble ? [{ figure: 'met', unit: '% met it' }] : []),
    ];
    results.push(
      ...(await compare({
        label,
        sides: [
          [muster, { ...order, ...trouble }],
          [named(muster, 'not hedged'), { ...order, ...trouble, how: 'call' }],
          [healthy, { ...order, how: 'call' }],
          [named(muster, 'hedged, all healthy'), order],
        ],
        wanted: wanted.map((one) => ({
          name: `${label}/${one.figure}`,
          ...one,
          better: /** @type {const} */ ('lower'),
        })),
        rounds,
      })),
    );
  }
  return results;
}

/**
 * A huge request takes the processors from small ones, whoever makes it: beside them is what they take while a cluster of its own, which
 * they have nothing to do with, reads as much.
 * @param {number} rounds
 */
async function besides(rounds) {
  const label = 'gather/small-beside-huge';
  if (!isMeasured(label)) return [];
  const options = { bench: 'gather', servers, lane: 2_048 };
  const muster = await startMuster(options);
  const other = await startMuster(options);
  const order = { task: 'beside', ms: 1_500 };
  /** @type {Side} */
  const apart = {
    ...named(muster, 'huge in another cluster'),
    measure: async (small) => {
      const [figures] = await Promise.all([
        muster.measure(small),
        other.measure({ ...order, huge: true, calls: false }),
      ]);
      return figures;
    },
  };
  const results = await compare({
    label,
    sides: [
      [muster, { ...order, huge: true }],
      [apart, { ...order, huge: false }],
      [named(muster, 'alone'), { ...order, huge: false }],
    ],
    wanted: ['p50', 'p99'].map((figure) => ({
      name: `gather/small-beside-huge/${figure}`,
      figure,
      unit: 'ms',
      better: /** @type {const} */ ('lower'),
    })),
    rounds,
    warmUp: 3,
  });
  for (const side of [muster, other]) await side.close();
  return results;
}

/** What the coordinator's process takes with so many streams of rows of 10 KB, beside what it took without; a cluster of its own. @param {number} streams @param {number} ms */
async function memory(streams, ms) {
  const name = `gather/memory-${streams}`;
  progress(`${name}: ${ms / 1_000} s`);
  const muster = await startMuster({ bench: 'gather', servers, lane: 2_048 });
  const { held = 0, peak = 0, before = 0, after = 0 } = await muster.measure({ task: 'memory', streams, ms });
  await muster.close();
  progress(`${name}: ${held.toFixed(1)} MiB wait to be read, ${peak.toFixed(1)} MiB at most.`);
  return { name, unit: 'MiB resident', value: after, min: before, max: after };
}
