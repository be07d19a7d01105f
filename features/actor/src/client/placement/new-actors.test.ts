import { actor } from '../../node/define/actor.ts';
import { expect, it, onTestFinished } from 'vitest';
import { InProcess } from '../../../../../packages/coordinator/test/in-process.ts';

const account = actor({ durable: true, init: () => ({}), apply() {}, handlers: { hello: async () => 'hello' } });

it('The first message of a durable actor is not listed as a failure, although the node had to begin its log', async () => {
  const world = new InProcess({ latency: 1 });
  await world.node('w1', {}, { module: { account } });
  const cluster = await world.connect();
  onTestFinished(() => world.run(cluster.close()));
  expect(await world.run(cluster.actor('account', 'ada').call('hello'))).toBe('hello');
  expect(JSON.stringify(await world.run(cluster.request('w1', 'errors')))).not.toContain('account.hello');
});

it('A durable actor begins although its node needs seconds to say that it has no log', async () => {
  const world = new InProcess({ latency: 1_050 });
  await world.node('w1', {}, { module: { account } });
  const cluster = await world.connect();
  onTestFinished(() => world.run(cluster.close()));
  expect(await world.run(cluster.actor('account', 'ada').call('hello'))).toBe('hello');
});
