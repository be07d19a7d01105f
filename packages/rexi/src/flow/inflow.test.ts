import { once } from 'node:events';
import { PassThrough, type Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { Inflow } from './inflow.ts';

const error = new Error('reset');

/** Returns the destination, after the stream has failed. */
async function failAfter(connect: (stream: Readable, destination: PassThrough) => unknown): Promise<PassThrough> {
  const inflow = new Inflow(false);
  const stream = inflow.stream as Readable;
  const destination = new PassThrough();
  connect(stream, destination);
  inflow.fail(error);
  await new Promise((resolve) => stream.on('close', resolve));
  return destination;
}

describe('A stream from another process that fails', () => {
  it('passes its error on through `pipe`', async () => {
    expect((await failAfter((stream, destination) => stream.pipe(destination))).errored).toBe(error);
  });

  it('does so too if it is piped afterwards', async () => {
    const inflow = new Inflow(false);
    const stream = inflow.stream as Readable;
    inflow.fail(error);
    await once(stream, 'error');
    expect(stream.pipe(new PassThrough()).errored).toBe(error);
  });

  it.each<[string, Parameters<typeof failAfter>[0]]>([
    ['is to stay open', (stream, to) => stream.pipe(to, { end: false })],
    ['was unpiped', (stream, to) => stream.unpipe(stream.pipe(to))],
    ['an error listener has ended', (stream, to) => stream.on('error', () => to.end('sorry')).pipe(to)],
  ])('spares a destination that %s', async (_, connect) => {
    expect((await failAfter(connect)).destroyed).toBe(false);
  });
});
