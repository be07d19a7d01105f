import { randomInt } from 'node:crypto';
import { rounds } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { differenceOf } from './run.ts';

/** The options of `npm run batches`. */
const given = JSON.parse(process.env['MUSTER_BATCHES'] ?? '{}') as Record<string, string | undefined>;
const minutes = Number(given['minutes'] ?? 0);
const first = Number(given['seed'] ?? (minutes > 0 ? randomInt(2 ** 30) : 1));
const programs = Number(given['programs'] ?? (given['seed'] === undefined ? rounds(20, 8) : 1));

it(
  'Random programs get what the model of the guide gets, while catalogs are killed and lose answers',
  { timeout: minutes * 60_000 + rounds(600_000) },
  async () => {
    const end = performance.now() + minutes * 60_000;
    const failed: number[] = [];
    let seed = first;
    for (; failed.length < 5 && (minutes > 0 ? performance.now() < end : seed < first + programs); seed += 1) {
      const difference = await differenceOf(seed);
      if (difference === undefined) continue;
      console.log(`${difference}\nRepeat: npm run batches -- --seed ${seed}`);
      failed.push(seed);
    }
    console.log(`${seed - first} programs, seeds ${first} to ${seed - 1}, ${failed.length} failed`);
    expect(failed).toEqual([]);
  },
);
