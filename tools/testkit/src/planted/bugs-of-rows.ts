// Planted bugs, which test the simulation's checker: mistakes in the delivery of rows, their windows and their acks.
import { defaults } from '@muster/rexi';
import { internals as coordinator } from '@muster/coordinator/testing';
import { internals as worker } from '@muster/worker/testing';
import type { Planted } from './breaking.ts';
import { override, swap } from './breaking.ts';

const { acking, RowGatherer, Part, Source, WindowBudget } = coordinator;
const { Streams } = worker;

/** Streams with rows of many sizes, in windows that are larger than a batch. */
const unevenRows: NonNullable<Planted['showsIn']> = {
  scenario: 'streams',
  constants: { windowRows: 4_096, windowBytes: 1_048_576 },
  duration: 25_000,
  faults: [],
  rival: false,
};

/** Bugs in the delivery of rows, their windows and their acks. */
export const bugsOfRows: readonly Planted[] = [
  {
    name: 'window-off-by-one-row',
    breaks: 'The number of unacknowledged rows never exceeds the window.',
    plant: () => windowGrants(({ rows, bytes }) => ({ rows: rows + 1, bytes })),
  },
  {
    name: 'window-off-by-one-byte',
    breaks: 'The size of the unacknowledged rows never exceeds the window.',
    plant: () => windowGrants(({ rows, bytes }) => ({ rows, bytes: bytes + 1 })),
  },
  {
    name: 'windows-beyond-the-budget',
    breaks: 'Wide windows share one budget.',
    plant: () =>
      override(WindowBudget.prototype, 'grant', (real, max) => {
        return { ...real(max), bytes: defaults.windowBudget };
      }),
  },
  {
    name: 'replacement-repeats-rows',
    breaks: 'A part does not start again after one of its rows was delivered.',
    plant: () => swap(Part.prototype, 'handedOn', () => () => undefined),
  },
  {
    name: 'early-end-drops-last-row',
    breaks: 'Every received row is delivered.',
    plant: () =>
      override(RowGatherer.prototype, 'take', (real, max) => {
        const rows = real(max);
        return rows.length >= max ? rows.slice(0, -1) : rows;
      }),
  },
  {
    name: 'ack-before-delivery',
    breaks: 'A row is acknowledged only after the consumer has taken it.',
    plant: () => {
      const bytes = new WeakMap<object, number>();
      return override(Source.prototype, 'rows', function (real, message) {
        real(message);
        bytes.set(this, (bytes.get(this) ?? 0) + message.batch.length);
        this.node.session.send({
          type: 'ack',
          counter: this.counter,
          rows: this.received,
          bytes: bytes.get(this) ?? 0,
        });
      });
    },
  },
  {
    name: 'acks-in-quarters-only',
    breaks: 'When no more rows of a stream wait to be read, all of its rows that were read are acknowledged.',
    showsIn: unevenRows,
    plant: () => swap(acking, 'isDue', (real) => (read, window) => real(read, window, false)),
  },
  {
    name: 'delayed-ack-never-leaves',
    breaks: 'The ack of a full batch waits only a moment for the next batch.',
    showsIn: unevenRows,
    plant: () => swap(acking, 'delay', () => 3_600_000),
  },
];

/** Changes the window that a stream gets. */
function windowGrants(
  change: (window: { readonly rows: number; readonly bytes: number }) => { rows: number; bytes: number },
): () => void {
  return override(Streams.prototype, 'start', (real, session, message) => {
    real(session, { ...message, ...change(message) });
  });
}
