import { ValueCodec } from '@muster/rexi';
import { expect, it } from 'vitest';
import { StoredState } from './stored-state.ts';

it('A stored state warns once of an object that is in two places, unless that cannot change', () => {
  const warnings: string[] = [];
  const options = { init: () => ({}), handlers: {} };
  const stored = new StoredState(new ValueCodec(), options, (text) => warnings.push(text));
  const [ada, now, none] = [{ score: 0 }, new Date(0), Object.freeze([])];
  stored.changeOf({ created: now, changed: now, won: none, lost: none });
  expect(warnings).toEqual([]);
  for (ada.score = 0; ada.score < 8; ada.score += 1)
    stored.changeOf({ players: new Map([['ada', ada]]), turns: [ada] });
  expect(warnings).toEqual([expect.stringMatching(/^state.players.ada and state.turns.0 are one object/)]);
});
