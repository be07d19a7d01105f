// Set up before each file of unit tests.
import asyncHooks, { AsyncLocalStorage, type AsyncHook } from 'node:async_hooks';
import { syncBuiltinESMExports } from 'node:module';
import { setFlagsFromString } from 'node:v8';
import fc from 'fast-check';
import { afterAll, beforeEach } from 'vitest';
import { countAssertion } from './assertion-count.ts';
// oxlint-disable-next-line import/no-unassigned-import -- as a file of the set-up, it would add its tester again for each file
import './equal-bytes.ts';
import { forgetFinalizers } from './finalizers.ts';
import { whyNotHere } from './skips.ts';

if (process.platform !== 'linux')
  beforeEach(({ task, skip }) => {
    const reason = whyNotHere(task.file.name, task.fullTestName);
    if (reason !== undefined) skip(reason);
  });

// Much code is hot in one file only, and Node 20 spends a fifth of the time to optimise it. Later versions lack the flag.
if (process.versions.node.startsWith('20.')) setFlagsFromString('--interrupt-budget=600000');

// Elsewhere properties get new cases each time. In CI, a rare old bug would fail a change that has nothing to do with it.
fc.configureGlobal({ ...(process.env['CI'] && { seed: 1 }), afterEach: countAssertion });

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

// An executor turns its async hook off at a later tick. On a virtual clock that tick may never come, and each such hook slows every promise.
const enabled: Set<AsyncHook> = new Set();
const { createHook } = asyncHooks;
asyncHooks.createHook = (callbacks) => {
  const hook = createHook(callbacks);
  const enable = hook.enable.bind(hook);
  return Object.assign(hook, { enable: () => (enabled.add(hook), enable()) });
};
syncBuiltinESMExports();

function disableHooks(kept: ReadonlySet<AsyncHook> = new Set()): void {
  for (const hook of enabled) if (!kept.has(hook)) enabled.delete(hook.disable());
}

beforeEach(({ task, onTestFinished }) => {
  const earlier = new Set(enabled);
  if (task.concurrent !== true) onTestFinished(() => disableHooks(earlier));
});
afterAll(() => {
  disableHooks();
  asyncHooks.createHook = createHook;
  syncBuiltinESMExports();
});

afterAll(forgetFinalizers);

// A dial that a test abandons may still load its code. If the file ended first, that module would stay broken for the next files.
afterAll(async () => (await import('@muster/rexi')).loadDialling());
