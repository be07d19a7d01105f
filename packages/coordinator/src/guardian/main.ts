// The entry of the guardians' process. It reads the coordinators' messages from standard input, and runs their
// guardians.

/* oxlint-disable no-restricted-globals -- this is the guardians' process */
import { holdProcess, systemClock as clock, systemEntropy as entropy } from '@muster/base';
import { prepareTransport, wsTransport } from '@muster/rexi';
import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';
import type { ToProcess } from './pipe.ts';
import { lineReader, toLine } from './pipe.ts';
import { Guardians } from './ward.ts';

/*
 * The guardians of a process with coordinators: one small process in its own session. It survives the end of the
 * coordinators and of their terminal, and exits when nothing is left to guard.
 */

/** The file descriptor for messages. Printed text goes elsewhere. */
const channel = 3;

const ward = new Guardians({
  clock,
  entropy,
  transportFor: wsTransport,
  say: (line) => write(toLine(line)),
  exit: () => process.exit(0),
});

/** Writes synchronously, so that the line arrives even if the process ends right after. */
function write(line: string): void {
  try {
    writeSync(channel, line);
  } catch {
    // The coordinator has ended and no longer reads. The end of standard input may come later, or never.
    clock.soon(ward.pipeEnded);
  }
}

// The clock's timers do not keep the process alive, but it must survive until the next dial.
holdProcess();
prepareTransport('dial');
for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGUSR2'] as const) process.on(signal, () => undefined);
// The reader of standard error may have ended.
process.stderr.on('error', () => undefined);
process.stdin.on(
  'data',
  lineReader<ToProcess>((line) => ward.handle(line)),
);
process.on('message', (ask, socket) => ward.given(ask as number, socket as Socket | undefined));
process.stdin.on('end', ward.pipeEnded).on('close', ward.pipeEnded).on('error', ward.pipeEnded);
