/* oxlint-disable no-restricted-globals -- the runner inherits the environment */
// Locates the programs that a node starts: executors and the queue runner. They combine features, so the lower layers
// cannot know them, and get them from here.
import { ownFile } from '@muster/base/files';
import { fork } from 'node:child_process';
import type { RunnerChild } from '@muster/worker';

/** The URL of the program that executors run. */
export const executorProgram: string = new URL('./executor.js', import.meta.url).href;

/**
 * Variables that the runner does not inherit: the node's tracer or debugger is not for it, and extra CA certificates
 * would slow its start.
 */
const removedVariables: ReadonlySet<string> = new Set(['NODE_OPTIONS', 'NODE_V8_COVERAGE', 'NODE_EXTRA_CA_CERTS']);

/** Starts the runner of a node's queues as a child process. */
export function forkRunner(): RunnerChild {
  const program = new URL('../runner/main.js', import.meta.url);
  return fork(ownFile(program), [], {
    detached: true,
    ...{ windowsHide: true }, // `fork` passes it on, though its types do not say so.
    execArgv: [],
    env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !removedVariables.has(name))),
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
}
