import { systemClock } from '@muster/base';
import { MemoryConnector, Store } from '@muster/store';
import type { JobContext } from '@muster/worker/jobs';
import { internals } from '@muster/worker/testing';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { copyOf } from './copy.ts';

type Given = Pick<JobContext, 'shard' | 'node' | 'part' | 'signal'>;

/**
 * Builds a job context for a job that runs as a plain function in `PlainWorld`. It has a node's fields, as far as
 * possible.
 */
export function plainContext(given: Given): JobContext {
  const store = new Store({ name: 'plain', connector: new MemoryConnector() });
  const locals = new internals.Locals(systemClock);
  const user = { title: 'the job', isOver: false };
  let tmpDir: string | undefined;
  return {
    ...given,
    ref: '0000000000000000-1',
    trace: undefined,
    startAfter: undefined,
    groupLevel: undefined,
    deadline: undefined,
    dataDir: tmpdir(),
    get tmpDir() {
      return (tmpDir ??= mkdtempSync(join(tmpdir(), 'muster-plain-')));
    },
    waitUntil: (promise) => void Promise.resolve(promise).catch(() => undefined),
    store,
    log: (_, fields) => void copyOf(fields),
    progress: (value) => void copyOf(value),
    ping: () => undefined,
    get cluster(): never {
      throw new Error('There is no cluster here; compare only jobs that do not use ctx.cluster.');
    },
    local: (key, load, options) => locals.get(user, key, load, options),
    dropLocal: (key) => locals.drop(user, key),
  };
}
