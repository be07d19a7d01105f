import { expect, it } from 'vitest';
import { PoolBench } from '../../test/pool-bench.ts';

it('Clients take turns for executors, however many jobs of one are waiting', async () => {
  const b = await PoolBench.open({ limits: { executors: 1, shared: 1 }, spares: 0 });
  const order: string[] = [];
  let task = 1;
  const first = await b.run('function', task, 'a');
  const want = (client: string): void =>
    void b.acquire('function', client).then((executor) => {
      order.push(client);
      const mine = (task += 1);
      executor.put(mine);
      b.clock.after(100, () => b.finish(executor, mine));
    });
  for (let job = 0; job < 5; job += 1) want('a');
  // It requests the executor only after the end of a job has freed its slot.
  b.finish(first, 1);
  want('b');
  await b.clock.pass(2_000);
  expect(order).toEqual(['b', 'a', 'a', 'a', 'a', 'a']);
});
