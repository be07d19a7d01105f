// Validates the options of a supervisor and the specs of its children.
import { checkOptions, ClusterError, oneOf, refuseUnknown } from '@muster/base';
import type { AutoShutdown, ChildSpec, RestartPolicy, Shutdown, SupervisorRules } from './spec.ts';

const restarts: readonly unknown[] = ['permanent', 'transient', 'temporary'] satisfies RestartPolicy[];
const shutdowns: readonly unknown[] = ['infinity', 'kill'] satisfies Shutdown[];
const names = ['strategy', 'children', 'intensity', 'backoff', 'autoShutdown', 'killMs', 'on', 'seams'] as const;
const valueRules = {
  strategy: oneOf('one-for-one', 'one-for-all', 'rest-for-one', 'dynamic'),
  autoShutdown: oneOf('never', 'any-significant', 'all-significant'),
  killMs: { holds: (value: unknown) => isAtLeast(0, value), is: 'a number of milliseconds' },
};

/** @throws ClusterError `bad_options` with the child's ID as `detail`. */
export function checkSpec(spec: ChildSpec, autoShutdown: AutoShutdown): void {
  refuseUnknown(spec, ['id', 'start', 'restart', 'shutdown', 'startMs', 'significant', 'kind'], 'a child');
  const { id, start, restart = 'permanent', shutdown = 0, startMs = 1, significant = false } = spec;
  const check = (holds: boolean, what: string): void => assertRule(holds, id, `Child "${id}": ${what}`);
  check(typeof id === 'string' && id !== '', 'id must be a non-empty string.');
  check(restarts.includes(restart), 'restart must be "permanent", "transient" or "temporary".');
  check(
    isAtLeast(0, shutdown) || shutdowns.includes(shutdown),
    'shutdown must be a number of milliseconds, "infinity" or "kill".',
  );
  check(
    startMs === 'infinity' || (isAtLeast(0, startMs) && startMs > 0),
    'startMs must be a positive number of milliseconds, or "infinity".',
  );
  // As in OTP: a permanent child never ends for good, and an unused flag is a mistake.
  check(!significant || restart !== 'permanent', 'a significant child must be transient or temporary.');
  check(!significant || autoShutdown !== 'never', "a significant child needs the supervisor's option autoShutdown.");
  check(typeof start === 'function', 'start must be the function that starts the child.');
}

/** @throws ClusterError `bad_options` with the option or the child's ID as `detail`. */
export function checkRules(rules: SupervisorRules): void {
  refuseUnknown(rules, names, 'a supervisor');
  const { strategy = 'one-for-one', children = [], autoShutdown = 'never', killMs = 0 } = rules;
  checkOptions({ strategy, autoShutdown, killMs }, valueRules, {
    of: 'a supervisor',
    context: (detail) => ({ detail }),
  });
  checkTimes(rules);
  assertRule(
    strategy !== 'dynamic' || children.length === 0,
    'children',
    'A dynamic supervisor starts without children; use add().',
  );
  const ids = new Set(children.map(({ id }) => id));
  assertRule(ids.size === children.length, 'children', 'Each child needs a unique id.');
  for (const spec of children) checkSpec(spec, autoShutdown);
}

function checkTimes({ intensity, backoff }: SupervisorRules): void {
  // A missing number would make every comparison false.
  const { maxRestarts, withinMs } = intensity ?? { maxRestarts: 0, withinMs: 1 };
  const isRule = isAtLeast(0, maxRestarts) && isAtLeast(0, withinMs) && withinMs > 0;
  assertRule(isRule, 'intensity', 'intensity needs maxRestarts, 0 or more, and withinMs, more than 0.');
  const { firstMs, mostMs, jitter = 0 } = backoff ?? { firstMs: 0, mostMs: 0 };
  const isWait = isAtLeast(0, firstMs) && isAtLeast(firstMs, mostMs);
  assertRule(isWait, 'backoff', 'backoff needs firstMs, 0 or more, and mostMs, at least firstMs.');
  assertRule(isAtLeast(0, jitter) && jitter <= 1, 'backoff', 'backoff.jitter must be between 0 and 1.');
}

function isAtLeast(min: number, value: unknown): value is number {
  return typeof value === 'number' && value >= min;
}

function assertRule(holds: boolean, detail: string, what: string): void {
  if (!holds) throw new ClusterError('bad_options', what, { detail });
}
