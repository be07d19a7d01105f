// Triggers garbage collections in an executor, without exposing `gc` to jobs.

/* oxlint-disable no-restricted-globals -- this shell looks after the memory of its process */

type Collect = (options?: { readonly type: 'minor' }) => void;

let collect: Collect | undefined;

/** Frees the young garbage of this process, and with it the arguments of earlier jobs. */
export function collectYoung(): void {
  collector()({ type: 'minor' });
}

export function collectAll(): void {
  collector()();
}

function collector(): Collect {
  return (collect ??= collectorOfNewContext() ?? borrowCollector() ?? (() => undefined));
}

function collectorOfNewContext(): Collect | undefined {
  return process.getBuiltinModule('node:vm').runInNewContext('globalThis.gc') as Collect | undefined;
}

/** The flag is only on for one context of ours, so that jobs see no `gc`. */
function borrowCollector(): Collect | undefined {
  const { setFlagsFromString } = process.getBuiltinModule('node:v8');
  setFlagsFromString('--expose-gc');
  const collector = collectorOfNewContext();
  setFlagsFromString('--no-expose-gc');
  return collector;
}
