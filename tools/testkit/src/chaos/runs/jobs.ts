// The jobs module of the chaos scenarios. Most of its jobs end only when they are killed, and each resists in its own
// way.
import type { Job, JobContext } from '@muster/worker';
import { job } from '@muster/worker/jobs';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Beating } from './heartbeat.ts';
import { fileOf, heart } from './heartbeat.ts';

type Work = { readonly ms: number; readonly bytes: number };

/** A shell command that updates a file as long as it runs. */
const beater = 'while :; do touch "$0"; sleep 0.05; done';

export async function add({ a, b }: { readonly a: number; readonly b: number }): Promise<number> {
  return a + b;
}

/** Computes for this number of ms, and returns this number of bytes. */
export const work: Job<Work, Promise<string>, Work> = job({
  idempotent: true,
  async run({ ms, bytes }: Work) {
    for (const end = performance.now() + ms; performance.now() < end;);
    return 'x'.repeat(bytes);
  },
});

/** Writes to the disk of its node. */
export async function write(_args: Beating, ctx: JobContext): Promise<void> {
  writeFileSync(join(ctx.dataDir, ctx.ref), Buffer.alloc(64 << 10));
}

/** Allocates more and more memory, up to an amount that only exhausts a small machine. */
export async function eat(args: Beating, ctx: JobContext): Promise<void> {
  const touch = heart(args, ctx);
  const held: Buffer[] = [];
  for (;;) {
    touch();
    if (held.length < 20) held.push(Buffer.alloc(16 << 20, 1));
    await sleep(20);
  }
}

/** Slowly starts more and more processes, until that fails or the number is enough for any machine. */
export async function breed(): Promise<void> {
  for (let count = 0; count < 200; count += 1) {
    const child = spawn('/bin/sleep', ['600'], { stdio: 'ignore' });
    await Promise.race([once(child, 'spawn'), once(child, 'error').then(([error]) => Promise.reject(error as Error))]);
    await sleep(20);
  }
  await sleep(600_000);
}

/** Computes forever, and never notices an abort. */
export async function spin(args: Beating, ctx: JobContext): Promise<never> {
  const touch = heart(args, ctx);
  for (let next = 0; ;) {
    if (performance.now() < next) continue;
    touch();
    next = performance.now() + 5;
  }
}

/** Blocks forever in native code, waiting for a child process. */
export async function block(args: Beating, ctx: JobContext): Promise<void> {
  execFileSync('/bin/sh', ['-c', beater, fileOf(args, ctx)]);
}

/** Leaves grandchildren in their own process sessions, then waits forever. */
export async function fork(args: Beating, ctx: JobContext): Promise<void> {
  const twice = 'setsid /bin/sh -c "$1" "$0" & setsid /bin/sh -c "$1" "$0.2" &';
  spawn('/bin/sh', ['-c', twice, fileOf(args, ctx), beater], { stdio: 'ignore' });
  await new Promise(() => setInterval(() => undefined, 1_000));
}

/** Yields a row from time to time forever, and ignores aborts. */
export async function* tick(args: Beating, ctx: JobContext): AsyncGenerator<{ i: number; node: string }> {
  const touch = heart(args, ctx);
  for (let i = 0; ; i += 1) {
    touch();
    yield { i, node: ctx.node };
    await sleep(5);
  }
}

/** Yields rows forever, as fast as they are read. */
export async function* flood(
  args: Beating,
  ctx: JobContext,
): AsyncGenerator<{ i: number; node: string; text: string }> {
  const touch = heart(args, ctx);
  const text = 'x'.repeat(1_000);
  for (let i = 0; ; i += 1) {
    if (i % 100 === 0) touch();
    yield { i, node: ctx.node, text };
  }
}

/** The part of `ctx.cluster` that it uses. `muster/jobs` has the complete types. */
interface Asks {
  scatter(job: string, args: unknown, options: object): AsyncIterable<unknown>;
}

/** Yields rows of jobs that it requests at all nodes, and also requests jobs that ignore aborts. */
export async function* nest(args: Beating, ctx: JobContext): AsyncGenerator<{ i: number; node: string }> {
  const touch = heart(args, ctx);
  const cluster = ctx.cluster as unknown as Asks;
  const spinning = cluster.scatter('spin', args, { over: 'nodes' })[Symbol.asyncIterator]().next();
  spinning.catch(() => undefined); // The rows fail with the same error.
  let i = 0;
  for await (const _ of cluster.scatter('tick', args, { over: 'nodes' })) {
    touch();
    yield { i, node: ctx.node };
    i += 1;
  }
}
