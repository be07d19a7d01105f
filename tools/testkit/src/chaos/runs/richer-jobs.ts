// The jobs of `jobs.ts`, plus jobs that use the object server and actors. Their imports slow the start of executors, so
// only the scenarios that need them load this module.
import { serverConnector } from '@muster/store/server';
import type { Actor } from '@muster/actor';
import type { JobContext } from '@muster/worker/jobs';
import { actor } from '@muster/actor';
import { readFileSync } from 'node:fs';
import type { Beating } from './heartbeat.ts';
import { heart } from './heartbeat.ts';
import { spin } from './jobs.ts';

export * from './jobs.ts';

/** Puts bytes into the object server and reads them again, forever. @throws if the server is lost or returns other bytes. */
export async function* hoard(args: Beating, ctx: JobContext): AsyncGenerator<{ i: number; node: string }> {
  const touch = heart(args, ctx);
  const server = await serverConnector({ server: args.objects, secret: readFileSync(args.secretFile, 'utf8') });
  for (let i = 0; ; i += 1) {
    touch();
    const put = Buffer.alloc(256 << 10, i);
    const key = await server.put(put);
    const got = await server.get(key);
    if (got === undefined || !put.equals(got)) throw new Error('The object server returned other bytes than were put.');
    await server.evict(key);
    yield { i, node: ctx.node };
  }
}

interface Living {
  readonly node: string;
}

interface Messages {
  where(living: Living): Promise<string>;
  dwell(living: Living, args: Beating, ctx: JobContext): Promise<never>;
}

/** An actor that can be kept busy forever. */
export const resident: Actor<Living, Messages> = actor<Living, Messages>({
  init: (_key, { node }) => ({ node }),
  handlers: {
    where: async ({ node }) => node,
    dwell: async (_state, args: Beating, ctx) => spin(args, ctx),
  },
});
