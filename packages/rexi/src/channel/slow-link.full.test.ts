import { describe, expect, it } from 'vitest';
import { constants, type Constants } from '../constants.ts';
import type { Message } from '../message/message.ts';
import { virtualClock } from '@muster/base/testing';
import { Channel } from './channel.ts';
import { slowLinks, type SlowLink } from '../../test/slow-link.ts';

const MiB = 2 ** 20;
const bitsPerSecond = 10_000_000;
const total = 64 * MiB;

interface Measured {
  /** The longest delay of a control frame in either direction, including acks. */
  readonly slowest: number;
  /** The delay of each kill and heartbeat from the call to the handler, in ms. */
  readonly kills: readonly number[];
  readonly beats: readonly number[];
  /** When all body data had arrived, in ms. */
  readonly took: number;
  /** Body bytes that each side received. */
  readonly arrived: readonly [number, number];
}

/** 64 MiB in each direction and a kill every 250 ms, over 10 Mbit/s. */
function run(table: Partial<Constants>, kernel: number): Measured {
  const clock = virtualClock();
  const [near, far] = slowLinks({ clock, bitsPerSecond, kernel }, ['coordinator', 'worker']);
  const kills: number[] = [];
  const beats: number[] = [];
  const arrived: [number, number] = [0, 0];
  const hears = (end: 0 | 1) => (message: Message) => {
    if (message.type === 'kill') kills.push(clock.now() - (message.counters[0] ?? 0));
    if (message.type === 'heartbeat') beats.push(clock.now() - message.stamp);
    if (message.type === 'rows') arrived[end] += message.batch.length;
    if (message.type === 'cast') arrived[end] += message.args.length;
  };
  const open = (link: SlowLink, end: 0 | 1): Channel =>
    new Channel(link, { clock, constants: constants(table), handler: { message: hears(end), ended: () => undefined } });
  const coordinator = open(near, 0);
  const worker = open(far, 1);
  const batch = Buffer.alloc(50_000);
  for (let first = 0, left = total; left > 0; first++, left -= batch.length) {
    worker.send({ type: 'rows', counter: 1, first, count: 1, batch: batch.subarray(0, Math.min(left, batch.length)) });
  }
  const cast = {
    type: 'cast',
    job: 'j',
    timeLeft: 0,
    priority: 128,
    args: Buffer.alloc(MiB),
    parts: [],
  } as const;
  for (let casts = 0; casts < 64; casts++) coordinator.send(cast);
  while (arrived[0] < total || arrived[1] < total) {
    coordinator.send({ type: 'kill', confirm: 0, grace: 0, counters: [clock.now()] });
    clock.advance(250);
    if (clock.now() > 300_000) throw new Error('It does not get through.');
  }
  const slowest = Math.max(
    ...[near, far].flatMap(({ transits }) => transits.map(({ lane, ms }) => (lane === 'control' ? ms : 0))),
  );
  return { slowest, kills, beats, took: clock.now(), arrived };
}

describe('rule 12: control before body, even while 64 MiB wait for the same socket in both directions', () => {
  it.each([
    ['that accepts everything at once', Number.MAX_SAFE_INTEGER],
    ['that accepts 128 KiB', 131_072],
  ])('Kills, heartbeats and acks arrive within a second at 10 Mbit/s, with a kernel %s', (_which, kernel) => {
    const { slowest, kills, beats, took, arrived } = run({}, kernel);
    expect(kills.length).toBeGreaterThan(200);
    expect(beats.length).toBeGreaterThan(100);
    expect(Math.max(...kills, ...beats)).toBeLessThan(1_000);
    expect(slowest).toBeLessThan(500);
    expect(arrived).toEqual([total, total]);
    // Acks of one direction wait behind the rows of the other one.
    expect(took).toBeLessThan((1.3 * total * 8_000) / bitsPerSecond);
  });

  it('Without the in-flight limit, they would wait for most of a minute', () => {
    const { slowest, kills } = run({ inFlight: 16 * total, inFlightMax: 16 * total }, Number.MAX_SAFE_INTEGER);
    expect(slowest).toBeGreaterThan(40_000);
    expect(Math.max(...kills)).toBeGreaterThan(40_000);
  });
});

interface Stream {
  /** Bytes per millisecond. */
  readonly rate: number;
  /** Milliseconds each way. */
  readonly latency: number;
}

/** Four endless streams from a worker, and a call every 100 ms. */
function busy({ rate, latency }: Stream): { readonly use: number; readonly calls: readonly number[] } {
  const clock = virtualClock();
  const links = slowLinks({ clock, bitsPerSecond: 8_000 * rate, latency, kernel: Infinity }, ['coordinator', 'worker']);
  const [half, end] = [5_000, 10_000];
  const calls: number[] = [];
  let arrived = 0;
  const open = (link: SlowLink, message: (message: Message) => void): Channel =>
    new Channel(link, { clock, constants: constants(), handler: { message, ended: () => undefined } });
  const coordinator = open(links[0], (message) => {
    if (clock.now() < half) return;
    if (message.type === 'rows') arrived += message.batch.length;
    if (message.type === 'reply') calls.push(clock.now() - message.counter);
  });
  const worker = open(links[1], (message) => {
    if (message.type === 'answer') worker.send({ type: 'reply', counter: message.counter, value: Buffer.alloc(10) });
  });
  for (let first = 0; clock.now() < end; clock.advance(10)) {
    for (; worker.bodyWaiting < 10 * MiB; first += 1)
      worker.send({ type: 'rows', counter: 1 + (first % 4), first, count: 1, batch: Buffer.alloc(65_000) });
    if (clock.now() % 100 === 0)
      coordinator.send({ type: 'answer', counter: clock.now(), id: 1, head: Buffer.alloc(1), body: Buffer.alloc(1) });
  }
  return { use: arrived / (end - half) / rate, calls: calls.toSorted((a, b) => a - b) };
}

describe('rule 12: answers overtake rows, and the link is always busy', () => {
  it.each([
    [1_000, 0, 60],
    [1_000, 10, 100],
    [1_000, 40, 400],
    [12_000, 0, 50],
    [12_000, 10, 100],
    [12_000, 40, 400],
    [50, 10, 250],
  ])('with %i bytes a millisecond and %i ms each way, a call takes at most %i ms', (rate, latency, max) => {
    const { use, calls } = busy({ rate, latency });
    expect(calls.length).toBeGreaterThan(40);
    expect(calls.at(-1)).toBeLessThan(max);
    expect(use).toBeGreaterThan(0.85);
  });
});
