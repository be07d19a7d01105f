/* oxlint-disable no-restricted-globals -- this is the shell that owns the runner's process */
// The entry point of a runner: the process beside an agent that runs the queued jobs of its node. It gets its setup and
// commands over its pipe.
import { holdProcess, messageOf } from '@muster/base';
import { connect } from '../cluster/connect.ts';
import type { FromRunner, ToRunner } from '@muster/rexi';
import type { ServedRunner } from '@muster/queue/node';
import { serveRunner } from '@muster/queue/node';

function say(message: FromRunner): void {
  if (process.connected) process.send?.(message, () => undefined);
}

function exit(error?: unknown): never {
  if (error !== undefined) process.stderr.write(messageOf(error));
  process.exit(error === undefined ? 0 : 1);
}

let runner: ServedRunner | undefined;

function obey(order: ToRunner): void {
  if (runner !== undefined || order.do !== 'begin') return runner?.obey(order);
  holdProcess();
  runner = serveRunner(order.setup, { connect, say, exit });
}

// Process managers send these to all processes of a node. The agent says when the runner ends.
for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGUSR2']) process.on(signal, () => undefined);
process.stderr.on('error', () => undefined);
process.on('message', (order: ToRunner) => obey(order));
process.on('disconnect', () => (runner === undefined ? exit() : runner.orphaned()));
if (!process.connected) process.exit();
