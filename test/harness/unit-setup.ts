// Set up before each file of unit tests.
import { AsyncLocalStorage } from 'node:async_hooks';
import fc from 'fast-check';
import { afterAll, beforeEach } from 'vitest';
// oxlint-disable-next-line import/no-unassigned-import -- as a file of the set-up, it would add its tester again for each file
import './equal-bytes.ts';
import { whyNotHere } from './skips.ts';

if (process.platform !== 'linux')
  beforeEach(({ task, skip }) => {
    const reason = whyNotHere(task.file.name, task.fullTestName);
    if (reason !== undefined) skip(reason);
  });

// Elsewhere properties get new cases each time. In CI, a rare old bug would fail a change that has nothing to do with it.
if (process.env['CI']) fc.configureGlobal({ seed: 1 });

// Before Node 24, a storage that was used once slows every promise of the process, and files share their process.
const used: Set<AsyncLocalStorage<unknown>> = new Set();
// oxlint-disable-next-line typescript/unbound-method -- it is called with its `this`
const { run } = AsyncLocalStorage.prototype;
AsyncLocalStorage.prototype.run = function (this: AsyncLocalStorage<unknown>, ...args: Parameters<typeof run>) {
  used.add(this);
  return run.apply(this, args);
};
afterAll(() => {
  AsyncLocalStorage.prototype.run = run;
  for (const storage of used) storage.disable();
});
