// Stored data names these jobs: add to them, and change nothing.
import { setTimeout as sleep } from 'node:timers/promises';
import { queue } from 'muster/queue';

/** Where the database is this time. */
const url = process.env.DATABASE;
// Nothing may depend on the day of the test.
const keep = { completed: { ms: Infinity }, failed: { ms: Infinity } };

export const mails = queue({ keep, perNode: 1, inbox: { url } });
export const replayed = queue({ keep });
export const shortened = queue({ keep });

export async function echo({ name, value, ms = 0 }, { queued: { key, attempts }, node }) {
  await sleep(ms);
  return { name, value, key, attempts, node };
}
