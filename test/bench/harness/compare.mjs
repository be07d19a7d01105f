// @ts-check
import { median, summary } from './figures.mjs';
import { profiling } from './profiles.mjs';
import { progress } from './report.mjs';

/**
 * A figure of a measurement and what it is called. `better` is what a ratio of at least 1 means.
 * @typedef {{ readonly name: string, readonly figure: string, readonly unit: string, readonly better: 'higher' | 'lower' }} Wanted
 */

/** @typedef {{ readonly name: string, readonly value: number, readonly min: number, readonly max: number, readonly ratio: number }} Yardstick */

/**
 * @typedef {{
 *   readonly name: string,
 *   readonly unit: string,
 *   readonly value: number,
 *   readonly min: number,
 *   readonly max: number,
 *   readonly yardstick?: Omit<Yardstick, 'ratio'>,
 *   readonly ratio?: number,
 *   readonly others?: readonly Yardstick[],
 * }} Result
 */

/** @typedef {import('./side.mjs').Side} Side */
/** @typedef {Pick<Side, 'name' | 'measure'> & Partial<Pick<Side, 'profile'>>} Measured */

let part = '';

/** Measures only what has this text in its label; a benchmark's sides are started all the same. @param {string} text */
export function measureOnly(text) {
  part = text;
}

/** Whether a measurement is asked for. @param {string} label */
export function isMeasured(label) {
  return label.includes(part);
}

/**
 * Measures all sides in turn, round by round, after rounds that do not count, the same for all of them. The first side is ours; the second
 * is the yardstick, and the others are told beside it.
 * @param {object} options
 * @param {string} options.label
 * @param {readonly (readonly [Measured, object])[]} options.sides each with what it is asked for
 * @param {readonly Wanted[]} options.wanted
 * @param {number} options.rounds
 * @param {number} [options.time] milliseconds: there are more rounds for as long as this is not over; by default none
 * @param {number} [options.warmUp] rounds that do not count; by default one
 * @returns {Promise<Result[]>} none where only other labels are asked for
 */
export async function compare({ label, sides, wanted, rounds, time = 0, warmUp = 1 }) {
  if (!isMeasured(label)) return [];
  if (warmUp > 0) progress(`${label}: warm-up`);
  for (let round = 0; round < warmUp; round += 1) for (const [side, order] of sides) await side.measure(order);
  /** @type {import('./side.mjs').Figures[][]} */
  const table = sides.map(() => []);
  const end = performance.now() + time;
  for (let round = 1; round <= rounds || performance.now() < end; round += 1) {
    if (round <= rounds) progress(`${label}: round ${round} of ${rounds}${time > 0 ? ' or more' : ''}`);
    for (const [i, [side, order]] of sides.entries()) table[i]?.push(await side.measure(order));
  }
  const [ours] = sides;
  if (profiling() && ours !== undefined) await ours[0].profile?.(label, ours[1]);
  const names = sides.map(([{ name }]) => name);
  return wanted.map((one) => result(one, names, table));
}

/**
 * @param {Wanted} wanted
 * @param {readonly string[]} names
 * @param {readonly (readonly import('./side.mjs').Figures[])[]} table
 * @returns {Result}
 */
function result({ name, figure, unit, better }, names, table) {
  const [ours = [], ...others] = table.map((figures) => figures.map((one) => one[figure] ?? Number.NaN));
  const yardsticks = others.flatMap((theirs, i) => {
    // Not every side has every figure.
    if (theirs.every(Number.isNaN)) return [];
    const ratios = theirs.map((their, round) =>
      better === 'higher' ? (ours[round] ?? 0) / their : their / (ours[round] ?? 0),
    );
    return [{ name: names[i + 1] ?? '', ...summary(theirs), ratio: median(ratios) }];
  });
  const [first, ...rest] = yardsticks;
  if (first === undefined) return { name, unit, ...summary(ours) };
  const { ratio, ...yardstick } = first;
  return { name, unit, ...summary(ours), yardstick, ratio, ...(rest.length > 0 && { others: rest }) };
}
