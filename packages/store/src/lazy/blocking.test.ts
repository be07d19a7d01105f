import { MessageChannel, Worker } from 'node:worker_threads';
import { systemClock } from '@muster/rexi';
import { afterEach, describe, expect, it } from 'vitest';
import { StoreError } from '../errors.ts';
import { BlockingReader, serveBlocking } from './blocking.ts';

/** The other side, by the protocol in blocking.ts: a thread that answers what it is told to, after so many milliseconds. */
const thread = `
const { workerData: { port, signal } } = require('node:worker_threads');
port.on('message', ({ number, ask }) => {
  if (ask.never) return;
  const told = ask.code ? { number, code: ask.code, detail: 'said so' } : { number, bytes: new Uint8Array(ask.bytes) };
  setTimeout(() => { port.postMessage(told); Atomics.add(signal, 0, 1); Atomics.notify(signal, 0); }, ask.ms ?? 0);
});`;
const workers: Worker[] = [];
afterEach(async () => {
  await Promise.all(workers.splice(0).map((worker) => worker.terminate()));
});

function reader(): BlockingReader<object> {
  const { port1, port2 } = new MessageChannel();
  const signal = new Int32Array(new SharedArrayBuffer(4));
  workers.push(new Worker(thread, { eval: true, workerData: { port: port2, signal }, transferList: [port2] }));
  return new BlockingReader({ port: port1, signal }, systemClock);
}

describe('a read that blocks', () => {
  it('returns the bytes, or throws the error of the other thread', () => {
    const read = reader();
    expect([...read.read('k', { bytes: [1, 2] }, 10_000)]).toEqual([1, 2]);
    expect(() => read.read('k', { code: 'evicted' }, 10_000)).toThrow(
      expect.objectContaining({ code: 'evicted', key: 'k' }),
    );
  });

  it('ends at its deadline, and ignores a late answer', () => {
    const read = reader();
    expect(() => read.read('k', { never: true }, 20)).toThrow(expect.objectContaining({ code: 'timeout' }));
    expect(() => read.read('k', { bytes: [9], ms: 1_500 }, 20)).toThrow(expect.objectContaining({ code: 'timeout' }));
    expect([...read.read('k', { bytes: [3], ms: 1_600 }, 10_000)]).toEqual([3]);
  });
});

describe('the thread that fetches', () => {
  const ask = async (read: () => Promise<Uint8Array>): Promise<unknown> => {
    const { port1, port2 } = new MessageChannel();
    const signal = new Int32Array(new SharedArrayBuffer(4));
    serveBlocking({ port: port2, signal }, read);
    const told = new Promise((resolve) => void port1.once('message', resolve));
    port1.postMessage({ number: 7, ask: {} });
    const answer = await told;
    port1.close();
    expect(Atomics.load(signal, 0)).toBe(1);
    return answer;
  };

  it('returns a copy, and keeps its own bytes', async () => {
    const cached = Buffer.from('cached');
    expect(await ask(async () => cached)).toEqual({ number: 7, bytes: new Uint8Array(cached) });
    expect(cached.toString()).toBe('cached');
  });

  it('reports errors by their codes', async () => {
    expect(await ask(() => Promise.reject(new StoreError('full', { detail: 'why' })))).toEqual({
      number: 7,
      code: 'full',
      detail: 'why',
    });
    expect(await ask(() => Promise.reject(new Error('network')))).toEqual({
      number: 7,
      code: 'lost',
      detail: 'network',
    });
  });
});
