import { serviceEnvironment } from '@muster/base';
import { existsSync } from 'node:fs';

export function isTest(): boolean {
  const { NODE_ENV, NODE_TEST_CONTEXT, VITEST, JEST_WORKER_ID } = serviceEnvironment();
  // Mocha and Jasmine set no variable.
  return Boolean(NODE_ENV === 'test' || NODE_TEST_CONTEXT || VITEST || JEST_WORKER_ID || 'describe' in globalThis);
}

/** What is wrong with keeping state in the default folder here. Ask before it is made. Undefined: nothing. */
export function defaultFolderWarning(folder: string): string | undefined {
  if (isTest())
    return `This test keeps state in ${folder}, as your service does, which would run the jobs that it queues. Set temporary: true, or a dataDir for tests.`;
  if (serviceEnvironment()['NODE_ENV'] !== 'production' || existsSync(folder)) return undefined;
  return `State begins empty in ${folder}, and a deploy into a new folder or container leaves it behind. Set dataDir to a folder that lasts. Queues, actors and runs can use the option database instead.`;
}
