import { expect, it } from 'vitest';
import { Bench, threw } from '../../test/bench.ts';
import { changeJobs, selectJobs } from './changes.ts';

it('A removal spares a later job that has the id of a selected one', async () => {
  const bench = new Bench();
  const { queue } = bench;
  await bench.add('a', 1, { id: 'mail' });
  const selected = await bench.soon(selectJobs(queue, { state: 'waiting' }));
  await bench.soon(queue.removeAll({ state: 'waiting' }));
  await bench.clock.pass(10);
  await bench.add('a', 2, { id: 'mail' });
  expect(await bench.soon(changeJobs(queue, 'remove', 'waiting', selected))).toBe(0);
});

it('A retry leaves out, and does not count, a job that has failed again since it was selected', async () => {
  const bench = new Bench({ attempts: 1 });
  const runner = bench.runner();
  const failAll = async (): Promise<void> => {
    for (const start of await runner.take()) await runner.end(start, threw());
  };
  const again = await bench.add('a');
  await bench.add('a');
  await failAll();
  const selected = await bench.soon(selectJobs(bench.queue, { state: 'failed' }));
  await bench.clock.pass(10);
  await bench.soon(bench.queue.retry(again));
  await failAll();
  expect(await bench.soon(changeJobs(bench.queue, 'retry', 'failed', selected))).toBe(1);
});

it('A cancel of waiting jobs spares one that starts just before it arrives', async () => {
  const bench = new Bench();
  const id = await bench.add('a');
  const selected = await bench.soon(selectJobs(bench.queue, { state: 'waiting' }));
  const ask = bench.owner.ask.bind(bench.owner);
  bench.owner.ask = async (question) => {
    if (question.op === 'cancel') await bench.runner().take();
    return ask(question);
  };
  expect(await bench.soon(changeJobs(bench.queue, 'cancel', 'waiting', selected))).toBe(0);
  expect(bench.table.find(id)?.history?.run?.isCancelled).not.toBe(true);
});
