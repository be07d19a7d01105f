import fc from 'fast-check';
import { expect, it } from 'vitest';
import { constants } from '../constants.ts';
import { trafficOf } from '../message/codec.ts';
import type { Traffic } from '../message/layouts.ts';
import type { Message } from '../message/message.ts';
import { anyOf } from '../../test/spoken.ts';
import { ownBuild } from '../capabilities.ts';
import { peerOf } from '../peer.ts';
import type { LinkEnd, Peer, Role } from '../seams.ts';
import { virtualClock, type VirtualClock } from '@muster/base/testing';
import { memoryLinks, type MemoryLink } from '../transport/memory-link.ts';
import { Channel } from './channel.ts';
import { rounds } from '../testing/rounds.ts';
import { byFlow } from '../../test/scripted-link.ts';

const peer = (role: Role): Peer => peerOf({ role, id: role, incarnation: '0123456789abcdef' }, ownBuild);

/** Messages that are long enough for many small frames. */
const long = fc.integer({ min: 0, max: 3_000 }).map((size) => Buffer.alloc(size, size));
const fromCoordinator = fc.oneof(
  anyOf('kill'),
  anyOf('ack'),
  anyOf('cast'),
  anyOf('renew'),
  fc.record({ type: fc.constant('request' as const), id: fc.nat(), name: fc.constant('n'), value: long }),
);
const fromWorker = fc.oneof(
  anyOf('stream-init'),
  anyOf('killed'),
  anyOf('exit'),
  anyOf('object-head'),
  fc.record({ type: fc.constant('reply' as const), counter: fc.nat(), value: long }),
);

type Side = 'coordinator' | 'worker';
type Step = { readonly side: Side; readonly message: Message } | { readonly pass: number } | { readonly turn: true };

const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 4, arbitrary: fromCoordinator.map((message) => ({ side: 'coordinator' as const, message })) },
  { weight: 4, arbitrary: fromWorker.map((message) => ({ side: 'worker' as const, message })) },
  { weight: 2, arbitrary: fc.record({ pass: fc.nat(1_500) }) },
  { weight: 2, arbitrary: fc.constant({ turn: true as const }) },
);

const table = fc.record({
  frame: fc.integer({ min: 64, max: 600 }),
  inFlight: fc.integer({ min: 64, max: 3_000 }),
});

const network = fc.record({
  latency: fc.constantFrom(0, 1, 40),
  buffer: fc.integer({ min: 1, max: 5_000 }),
});

/** One side: the messages that it sent and received, by kind of traffic. */
class Party {
  readonly channel: Channel;
  readonly sent: Record<Traffic, Message[]> = { control: [], body: [] };
  readonly heard: Record<Traffic, Message[]> = { control: [], body: [] };
  readonly ends: LinkEnd[] = [];

  constructor(link: MemoryLink, clock: VirtualClock, changes: { frame: number; inFlight: number }) {
    const handler = {
      message: (message: Message): void => {
        if (message.type !== 'heartbeat') this.heard[trafficOf(message.type)].push(message);
      },
      ended: (end: LinkEnd): void => void this.ends.push(end),
    };
    this.channel = new Channel(link, { clock, constants: constants(changes), handler });
  }

  send(message: Message): void {
    this.sent[trafficOf(message.type)].push(message);
    this.channel.send(message);
  }
}

it('Messages arrive once, complete, and in order within their flow', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), table, table, network, (steps, near, far, { latency, buffer }) => {
      const clock = virtualClock();
      const links = memoryLinks(peer('coordinator'), peer('worker'), { clock, latency, buffer, closing: 5_000 });
      const parties = { coordinator: new Party(links.near, clock, near), worker: new Party(links.far, clock, far) };
      for (const one of steps) {
        if ('message' in one) parties[one.side].send(one.message);
        else if ('pass' in one) clock.advance(one.pass);
        else clock.runSoon();
      }
      const { coordinator, worker } = parties;
      const missing = (from: Party, to: Party): boolean =>
        to.heard.body.length < from.sent.body.length || to.heard.control.length < from.sent.control.length;
      // If the constants of both sides differ, acks may only arrive with heartbeats, and a link may take one frame at a
      // time. Then everything is slow, but it arrives.
      const waiting = (): boolean => missing(coordinator, worker) || missing(worker, coordinator);
      for (let seconds = 0; waiting() && seconds < 5_000; seconds++) clock.advance(1_000);
      clock.advance(1_000);
      expect(byFlow(worker.heard)).toEqual(byFlow(coordinator.sent));
      expect(byFlow(coordinator.heard)).toEqual(byFlow(worker.sent));
      expect([...coordinator.ends, ...worker.ends]).toEqual([]);
    }),
    { numRuns: rounds(50), interruptAfterTimeLimit: rounds(8_000) },
  );
});
