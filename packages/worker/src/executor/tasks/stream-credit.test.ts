import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { StreamCredit } from './stream-credit.ts';

describe('The credit of a stream', () => {
  it('calls a batch filling only while it has room and is not full, whatever the window and the rows', () => {
    const window = fc.record({
      rows: fc.constantFrom(1, 3, 50, 4_096),
      bytes: fc.constantFrom(1, 500, 70_000, 2 ** 20, 2 ** 33),
    });
    const run = fc.record({
      rows: fc.constantFrom(1, 2, 40, 1_100),
      bytes: fc.constantFrom(1, 100, 9_000),
      isExact: fc.boolean(),
      acks: fc.boolean(),
    });
    let filling = 0;
    fc.assert(
      fc.property(window, fc.array(run), (granted, runs) => {
        const flow = new StreamCredit();
        const sent = { rows: 0, bytes: 0 };
        let held = 0;
        flow.open(granted);
        for (const { rows, bytes, isExact, acks } of runs) {
          for (let row = 0; row < rows && flow.room; row += 1) {
            flow.hold(bytes, isExact);
            held += bytes;
            if (flow.isFilling && (flow.full || !flow.room)) throw new Error(`It is filling with ${flow.held} rows.`);
            filling += Number(flow.isFilling);
          }
          if (flow.held > 0 && flow.fits(flow.held, held)) {
            sent.rows += flow.held;
            sent.bytes += held;
            flow.send(flow.held, held, held);
            held = 0;
          }
          if (acks) flow.credit(sent);
        }
      }),
      { numRuns: 500 },
    );
    expect(filling).toBeGreaterThan(0);
  });
});
