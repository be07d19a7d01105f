import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import type { Executor, Usage } from '../../contract/executor.ts';
import type { Job } from './job.ts';
import { Sampler } from './sampler.ts';

it('Where the system measures with a delay, a job does not pay for what its predecessor has used', () => {
  let usage: Usage = { memory: 900, cpu: 1, files: 0, processes: 0, age: 400 };
  const job = {} as Job;
  const sampler = new Sampler({ clock: virtualClock(), exceeded: () => undefined });
  sampler.watch(job, { usage: () => usage } as unknown as Executor, { memory: 500, cpu: 2 });
  expect(sampler.breachOf(job)).toBeUndefined();
  usage = { ...usage, memory: 100, cpu: 4, age: 0 };
  expect(sampler.breachOf(job)).toBeUndefined();
  usage = { ...usage, cpu: 7 };
  expect(sampler.breachOf(job)).toEqual({ limit: 'cpu', used: 3, most: 2 });
});
