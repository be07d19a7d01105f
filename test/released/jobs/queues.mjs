// Stored data names these jobs: add to them, and change nothing.
import { actor } from 'muster/jobs';
import { queue } from 'muster/queue';

/** Where the store and the inbox are this time. */
const places = JSON.parse(process.env.PLACES);
// Nothing may depend on the day of the test.
const keep = { completed: { ms: Infinity }, failed: { ms: Infinity } };

export const replayed = queue({ keep, concurrency: 1, ...places });
export const shortened = queue({ keep, concurrency: 1, ...places });
export const timed = queue({ keep, schedules: { often: { job: 'echo', args: { name: 'often' }, every: 5_000 } } });

export async function echo({ name, value, failures = 0 }, { queued: { attempt, attempts, key, fence } }) {
  if (attempt <= failures)
    throw Object.assign(new RangeError('The disk is full.'), {
      code: 'E_FULL',
      stack: 'RangeError: The disk is full.',
    });
  return { name, value, attempt, attempts, key, fence };
}

export const order = actor({
  durable: true,
  init: () => ({ events: [] }),
  apply: ({ events }, event) => void events.push(event),
  handlers: {
    async note({ events }, event, ctx) {
      ctx.record(event);
      return events.length;
    },
    async plan(_state, _args, ctx) {
      ctx.remind('soon', 1_000, { since: new Date(1_700_000_000_123) });
      ctx.remind('cancelled', 500);
      ctx.cancelReminder('cancelled');
      ctx.remind('far', new Date('2100-01-01'));
    },
    read: async ({ events }) => events,
  },
  onReminder: async (_state, { name, message }, ctx) => void ctx.record([name, message]),
});
