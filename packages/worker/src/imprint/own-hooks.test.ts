import { describe, expect, it } from 'vitest';
import { insideOwn, keptFolder } from './own-build.ts';
import { initialize, resolve } from './own-hooks.ts';
import type { HookContext } from './register.ts';

const jobs = 'file:///app/jobs.mjs';
const kept = `file:///data/${keptFolder}/node_modules/muster/lib/backends/redis.js`;

describe.each(['in the thread that loads', 'in a thread of its own'])('The hook of an executor, %s,', (where) => {
  /** Says from where a name is found, if it is installed only at these places. */
  async function placeOf(name: string, parentURL: string, ...places: string[]): Promise<unknown> {
    initialize(jobs);
    const find = (_: string, context?: HookContext): unknown => {
      if (places.includes(context?.parentURL ?? '')) return context?.parentURL;
      throw new Error('It is missing.');
    };
    return resolve(name, { parentURL }, where.includes('own') ? async (...all) => find(...all) : find);
  }

  it('prefers its own Muster to that of the jobs', async () => {
    expect(await placeOf('muster/store', jobs, jobs, insideOwn)).toBe(insideOwn);
    expect(await placeOf('@muster/testkit', jobs, jobs)).toBe(jobs);
  });

  it('looks beside the jobs for a library that its own build does not find', async () => {
    expect(await placeOf('pg', kept, kept, jobs)).toBe(kept);
    expect(await placeOf('pg', kept, jobs)).toBe(jobs);
    expect(await placeOf('pg', insideOwn, jobs)).toBe(jobs);
    await expect(placeOf('pg', 'file:///library/index.js', jobs)).rejects.toThrow('It is missing.');
  });
});
