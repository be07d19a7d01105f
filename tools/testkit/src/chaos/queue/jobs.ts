// The jobs of the queue workload. All ignore their abort signal.
import type { Cluster } from 'muster';
import { later } from '@muster/queue';
import { job, type JobContext } from '@muster/worker/jobs';
import { spawn } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { note, type Who } from './notes.ts';
import { where, whoIs } from './recorded.ts';

export interface Work {
  /** `hang` lasts until its timeout, in its first attempt. */
  readonly does?: 'wait' | 'spin' | 'throw' | 'later' | 'hang' | 'fork' | 'scatter';
  /** When it ends, in ms since the epoch. */
  readonly until?: number;
}

const beat = 50;

async function wait(who: Who, until: number): Promise<void> {
  for (; Date.now() < until; await pause(beat)) note({ do: 'alive', ...who, where });
}

/** Blocks the event loop, but leaves most of the processor to others. */
function spin(who: Who, until: number): void {
  const cell = new Int32Array(new SharedArrayBuffer(4));
  for (; Date.now() < until; Atomics.wait(cell, 0, 0, 5)) note({ do: 'alive', ...who, where });
}

async function run({ does, until = 0 }: Work, ctx: JobContext): Promise<void> {
  const who = whoIs(ctx);
  const isFirst = ctx.queued?.attempt === 1;
  // Only the end of the attempt stops this program and the child jobs.
  if (does === 'fork' || does === 'hang') {
    const child = spawn('sleep', ['600'], { detached: true, stdio: 'ignore' });
    child.unref();
    note({ do: 'join', ...who, where: child.pid ?? 0 });
  } else if (does === 'scatter') {
    const cluster: unknown = ctx.cluster; // `muster/jobs` gives it its methods
    void (cluster as Cluster)
      .scatter('part', who, { over: 'nodes' })
      .toArray()
      .catch(() => undefined);
  } else if (does === 'later' && Date.now() < until) throw later(500);
  if (does === 'spin' || does === 'hang') spin(who, does === 'hang' && isFirst ? Infinity : until);
  else await wait(who, until);
  if (isFirst && (does === 'throw' || does === 'fork')) throw new Error('The first attempt fails.');
}

export const shared: unknown = job({ isolation: 'shared', run });
export const exclusive: unknown = job({ isolation: 'exclusive', run });

/** A child of an attempt. It takes a moment to obey its signal. */
export const part: unknown = job({
  isolation: 'shared',
  async run(who: Who, { signal }: JobContext) {
    note({ do: 'join', ...who, where });
    while (!signal.aborted) await wait(who, Date.now() + beat);
    note({ do: 'leave', ...who, where });
  },
});
