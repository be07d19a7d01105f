/** The conformance test suite for event systems, built-in or written by users. */
import { refuseUnknown } from '@muster/base';
import type { Check, EventSystem } from './messages.ts';
import assert from 'node:assert/strict';
import { isDurable } from '../events.ts';
import { broadcastChecks } from './broadcast-checks.ts';
import { durableChecks } from './durable-checks.ts';
import { lifetimeChecks } from './lifetime-checks.ts';

/** The test runner, handed in so that the suite depends on none: those of vitest, jest and node:test fit. */
export interface TestTools {
  readonly describe: (name: string, body: () => void) => void;
  readonly it: (name: string, body: () => Promise<void>) => void;
}

/** Options of `eventsSuite`. */
export interface EventsSuiteOptions {
  /** Opens an event system. The suite closes it, and uses new topics in each test. */
  readonly open: () => Promise<EventSystem> | EventSystem;
  /** Whether it stores events and has groups, and so implements `DurablePublisher`. */
  readonly isDurable: boolean;
}

let topics = 0;

/**
 * The test suite that every event system must pass. Test a new one with
 *
 *     eventsSuite({ describe, it }, 'mine', { open: () => ({ publisher, subscriber }), isDurable: false });
 */
export function eventsSuite({ describe, it }: TestTools, name: string, options: EventsSuiteOptions): void {
  refuseUnknown(options, ['open', 'isDurable'], 'eventsSuite');
  const check: Check = (sentence, body) =>
    it(sentence, async () => {
      const system = await options.open();
      topics += 1;
      try {
        assert.equal(isDurable(system.publisher), options.isDurable);
        await body(system, `suite-${topics}`);
      } finally {
        await system.publisher.close();
        await system.subscriber.close();
      }
    });
  describe(`${name} is an event system:`, () => {
    broadcastChecks(check);
    if (!options.isDurable) return;
    durableChecks(check);
    lifetimeChecks(check);
  });
}
