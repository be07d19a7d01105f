import { expect, it } from 'vitest';
import { RecentFailures } from './recent-failures.ts';

it('The failures of a job in the last minute have the message of the latest one', () => {
  const failures = new RecentFailures();
  for (const [at, cause] of [
    [0, 'card declined'],
    [10_000, 'card expired'],
    [10_001, 'database is down'],
  ] as const)
    failures.add({ seq: at, at, is: 'end', job: 'charge', code: 'job_failed', cause });
  expect(failures.ofLastMinute(11_000)).toMatchObject([{ text: 'database is down', count: 3 }]);
});
