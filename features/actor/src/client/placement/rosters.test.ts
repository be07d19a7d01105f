import { expect, it } from 'vitest';
import { noActor } from './log-answer.ts';
import { Rosters } from './rosters.ts';

it('The drained store of a node that has restarted gets no logs until the node has named it again', async () => {
  const session = { number: 1, channel: {} };
  const node = { name: 'a', address: 'ws://a', state: 'up', jobs: new Map(), session };
  const roster = [{ store: 'old', node: 'a', generation: 1, state: 'drained', kinds: [] }] as const;
  const rosters = new Rosters({ nodes: () => [node], ask: async () => ({ reason: 'roster', store: 'old', roster }) });
  await rosters.ask('roster', noActor, node);
  session.number = 2;
  rosters.enrol({ ...rosters.storeOf(node), node }, 'account');
  expect(rosters.entries).toEqual(roster);

  await rosters.ask('roster', noActor, node);
  rosters.enrol({ node }, 'account');
  expect(rosters.entries).toMatchObject([{ state: 'holds', kinds: ['account'] }]);
});
