import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { balanced, BatchClient, memoryCatalog, type Claim } from './index.ts';

async function lab(count: number, options = {}) {
  const clock = virtualClock();
  const batches = await BatchClient.open({ catalog: memoryCatalog({ clock }), storage: { kind: 'memory' } });
  await batches.open({ attempts: 1 });
  await batches.put({ n: Array.from({ length: count }, () => 1) });
  await batches.finish();
  const claim = async (rank: number, step: number) =>
    (await batches.claim(['n'], 4, { task: 't', ranks: 2, rank, step, timeout: 0, ...options })) as Claim;
  const task = async () => (await batches.status()).partitions['main']?.tasks['t'];
  return { clock, batches, claim, task };
}

describe.each([
  ['the same rows', {}],
  ['shares', { sampler: balanced({ by: 'n' }) }],
])('Ranks with %s', (_, options) => {
  it('lose only the bad row although one runs ahead and gives it back', async () => {
    const { claim, task } = await lab(8, options);
    let bad: number | undefined;
    for (const rank of [0, 1])
      for (const step of [0, 1]) {
        const own = await claim(rank, step);
        bad ??= [...own][0] as number;
        if ([...own].includes(bad)) await own.nack('bad', [bad]);
        await own.ack();
      }
    expect(await task()).toMatchObject({ done: 7, claimed: 0, setAside: [{ row: bad }] });
    expect([await claim(0, 2), await claim(1, 2)]).toEqual([undefined, undefined]);
  });

  it('draw a step anew when they repeat it after giving it back', async () => {
    const { claim, task } = await lab(4, options);
    for (const own of [await claim(0, 0), await claim(1, 0)]) await own.release();
    for (const own of [await claim(1, 0), await claim(0, 0)]) await own.ack();
    expect(await task()).toMatchObject({ done: 4, claimed: 0 });
  });

  it('lose no attempt for rows that a rank has never fetched', async () => {
    const { clock, claim, task } = await lab(4, options);
    await (await claim(0, 0)).ack();
    await clock.pass(60_000);
    const again = await claim(0, 1);
    expect(await task()).toMatchObject({ setAside: [] });
    expect([...again].map((row) => again.attempt(row))).toEqual([...again].map(() => 1));
  });

  it('lose an attempt for rows that a rank has fetched before it died', async () => {
    const { clock, claim } = await lab(4, options);
    await (await claim(0, 0)).ack();
    await claim(1, 0);
    await clock.pass(60_000);
    const again = await claim(0, 1);
    expect(again.attempt([...again][0] as number)).toBe(2);
  });

  it('cannot write rows that were given back, also through a second claim for the step', async () => {
    const { claim } = await lab(4, options);
    const [stale, own] = [await claim(0, 0), await claim(0, 0)];
    const rows = [...own].slice(0, 1);
    await own.release(rows);
    await expect(stale.put({ answer: ['late'] }, rows)).rejects.toMatchObject({ code: 'expired' });
  });
});

it('A rank that comes after another has given the shared rows back gets them too, and cannot write them', async () => {
  const { claim } = await lab(8);
  await (await claim(0, 0)).nack('bad');
  const late = await claim(1, 0);
  expect([...late]).toEqual([0, 1, 2, 3]);
  await expect(late.put({ answer: [1, 2, 3, 4] })).rejects.toMatchObject({ code: 'expired' });
});

it('A late nack of a share leaves the step alone that was drawn anew meanwhile', async () => {
  const { claim } = await lab(12, { sampler: balanced({ by: 'n' }) });
  const [fast, slow] = [await claim(0, 0), await claim(1, 0)];
  await fast.nack('bad');
  const anew = await claim(0, 0);
  await slow.nack('bad');
  expect((await claim(0, 0)).id).toBe(anew.id);
});
