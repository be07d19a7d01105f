import { expect, it } from 'vitest';
import { Task, withVariables } from './task.ts';

it('A function of a sweep sees its variables while it runs, also beside one that ends first, and leaves none', async () => {
  const variables = { MUSTER_TEST_SCRATCH: 'scratch' };
  const seen: unknown[] = [];
  const look = (): number => seen.push(process.env['MUSTER_TEST_SCRATCH']);
  const first = new Task(withVariables(look, variables), {}, false);
  const second = new Task(
    withVariables(() => first.ended.then(look), variables),
    {},
    false,
  );
  await second.ended;
  look();
  expect(seen).toEqual(['scratch', 'scratch', undefined]);
});
