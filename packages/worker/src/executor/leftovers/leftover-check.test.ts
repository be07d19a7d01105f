import { once } from 'node:events';
import type { Socket } from 'node:net';
import { connect, createServer } from 'node:net';
import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { LeftoverCheck } from './leftover-check.ts';
import { TickScheduler } from '../tick-scheduler.ts';

/** More than the kernel buffers for a reader that does not read. */
const large = Buffer.alloc(64 * 1024 * 1024);

/** A socket whose other end reads nothing. */
async function unread(): Promise<{ socket: Socket; close: () => void }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const socket = connect((server.address() as { port: number }).port, '127.0.0.1');
  const [[other]] = (await Promise.all([once(server, 'connection'), once(socket, 'connect')])) as [[Socket], unknown];
  socket.on('error', () => undefined);
  const close = (): void => {
    other.destroy();
    socket.destroy();
    server.close();
  };
  return { socket, close };
}

function settled(speaks: () => boolean): LeftoverCheck {
  const clock = virtualClock();
  const processState = { settle: () => undefined, areChanged: false, keeping: <T>(load: () => Promise<T>) => load() };
  const others = { tenants: () => undefined, descendants: () => [], found: () => undefined };
  const quiet = new LeftoverCheck({
    clock,
    tick: new TickScheduler(clock),
    isWriting: speaks,
    processState,
    ...others,
  });
  quiet.setBaseline();
  return quiet;
}

/** The immediate verdict while something is being written, by the executor itself or by the job. */
async function saidAtOnce(own: (socket: Socket) => boolean): Promise<readonly string[]> {
  const { socket, close } = await unread();
  const quiet = settled(() => own(socket));
  const said: string[] = [];
  socket.write(large);
  quiet.check((_verdict, why) => void said.push(why));
  close();
  return said;
}

describe('leftovers of a job', () => {
  it('do not include its value while the agent reads it', async () => {
    expect(await saidAtOnce((socket) => socket.writableLength > 0)).toEqual(['']);
  });

  it('include other unfinished writes, after a short delay', async () => {
    expect(await saidAtOnce(() => false)).toEqual([]);
  });
});
