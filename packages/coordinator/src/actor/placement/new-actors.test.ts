import { actor } from '@muster/worker/jobs';
import { expect, it, onTestFinished } from 'vitest';
import { InProcess } from '../../../test/in-process.ts';

it('The first message of a durable actor is not listed as a failure, although the node had to begin its log', async () => {
  const world = new InProcess({ latency: 1 });
  const account = actor({ durable: true, init: () => ({}), apply() {}, handlers: { hello: async () => 'hello' } });
  await world.node('w1', {}, { module: { account } });
  const cluster = await world.connect();
  onTestFinished(() => world.run(cluster.close()));
  expect(await world.run(cluster.actor('account', 'ada').call('hello'))).toBe('hello');
  expect(JSON.stringify(await world.run(cluster.request('w1', 'errors')))).not.toContain('account.hello');
});
