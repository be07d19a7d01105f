// Set up before each file. The linter sees that a test has an assertion, but not that one runs.
import { beforeEach } from 'vitest';
import { assertionCount } from './assertion-count.ts';

beforeEach(({ task }) => {
  const before = assertionCount();
  return () => {
    if (task.result?.state === 'pass' && assertionCount() === before)
      throw new Error(
        'No assertion has run in this test. Call expect(…), assert.equal(…) or the like, or until(…). A plain assert(…) and named imports of node:assert are not seen.',
      );
  };
});
