import { expect, it } from 'vitest';
import { plantedBug } from '../planted/planted.ts';
import { simulate } from '../simulate.ts';

const rulesBroken = async (): Promise<string[]> =>
  (await simulate({ seed: 1, scenario: 'durable' })).violations.map(({ rule }) => rule);

it('Durable actors keep everything that they have acknowledged exactly once, whatever faults occur', async () => {
  expect(await rulesBroken()).toEqual([]);
});

it.each([
  ['append-not-fenced', 'recordedOnce'],
  ['reply-before-the-log', 'acknowledgedIsRecorded'],
])('A simulation detects the planted bug %s', async (name, rule) => {
  const undo = plantedBug(name).plant();
  try {
    expect(await rulesBroken()).toContain(rule);
  } finally {
    undo();
  }
});
