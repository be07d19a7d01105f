import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { JobsBench } from '../../../test/jobs-bench.ts';
import { Descriptors } from './descriptors.ts';

it('A node with few free file descriptors refuses new jobs and continues running ones, until there are more', async () => {
  let open = 100;
  const clock = virtualClock(1_000);
  const files = { open: () => open, most: 1_000 };
  const descriptors = new Descriptors(clock, files);
  const scripts = {
    slow: {
      steps: [
        { do: 'wait', ms: 400 },
        { do: 'end', value: 'late' },
      ],
    },
  } as const;
  const b = new JobsBench({ scripts, room: () => descriptors.full });
  await b.cast('slow', 1);
  open = 937;
  clock.advance(250);
  await b.cast('slow', 2);
  expect([b.ends(1), b.ends(2)]).toEqual([[], ['exit overloaded']]);
  await b.clock.pass(400);
  expect(b.ends(1)).toEqual(['reply late']);
  open = 936;
  clock.advance(250);
  await b.cast('slow', 3);
  expect(b.ends(3)).toEqual([]);
});

it('Descriptors are counted at most four times per second; if that fails, all count as used', () => {
  let polls = 0;
  const clock = virtualClock(1_000);
  const files = {
    open(): number {
      polls += 1;
      throw Object.assign(new Error('EMFILE'), { code: 'EMFILE' });
    },
    most: 100,
  };
  const descriptors = new Descriptors(clock, files);
  for (let cast = 0; cast < 1_000; cast += 1) expect(descriptors.full).toContain('0 of its 100 file descriptors left');
  expect(polls).toBe(1);
});
