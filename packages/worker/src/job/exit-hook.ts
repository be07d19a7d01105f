/* oxlint-disable no-restricted-globals -- the hooks belong to the process, also if a jobs module has another copy of Muster */
import { aFunction, badOptions, shown } from '@muster/base';

/** The event of `process` whose listeners are the hooks. */
export const exitHookEvent = 'muster:executor-exit';

/**
 * Registers a hook that runs before a process that has run jobs is retired or shut down, so that it can flush or close something. Call it while
 * the jobs module or a `ctx.local` value loads. Returns a function that removes the hook.
 *
 * All hooks and listeners of `beforeExit` run at once, and get 2 s together. They get 0.2 s if the service has died or a job has left
 * something behind. If a cancelled job does not stop, hooks run beside it, in the last 150 ms before the kill, or the last 50 ms if it is
 * a generator or has used its signal. They do not run if the event loop is blocked, or if other jobs are killed too. An error is logged.
 * Other processes never call the hook.
 * @example
 * onExecutorExit(() => provider.shutdown());
 */
export function onExecutorExit(hook: () => unknown): () => void {
  if (!aFunction.holds(hook)) throw badOptions(`onExecutorExit needs a function; got ${shown(hook)}.`);
  const listener = (): unknown => hook();
  // Any number of hooks is fine, so this one must not bring Node's warning of a leak nearer.
  const max = process.getMaxListeners();
  process.setMaxListeners(0).on(exitHookEvent, listener).setMaxListeners(max);
  return () => void process.off(exitHookEvent, listener);
}
