// Stored data names these jobs: add to them, and change nothing.
import { appendFile, readFile, rm } from 'node:fs/promises';
import { job } from 'muster/jobs';

const fileOf = ({ dataDir, shard }) => `${dataDir}/${shard.id}.txt`;

export const fill = async (_, ctx) => appendFile(fileOf(ctx), `rows of ${ctx.shard.id}`);
export const content = async (_, ctx) => `${await readFile(fileOf(ctx))} at ${ctx.node}`;

export async function* give(_, ctx) {
  yield await readFile(fileOf(ctx));
}
export const take = async ({ rows }, ctx) => appendFile(fileOf(ctx), Buffer.concat(rows));
export const drop = async (_, ctx) => rm(fileOf(ctx), { force: true });

/** Rows that JSON would change. It continues rightly only after a real date and a real bigint. */
export const events = job({
  resumable: true,
  async *run(_, { startAfter, shard }) {
    for (let n = 0; n < 4; n += 1) {
      const row = {
        at: new Date(1_700_000_000_000 + (n >> 1)),
        id: 2n ** 64n + BigInt(n),
        text: `${n} of ${shard.id}`,
      };
      if (!startAfter || (row.at.getTime() >= startAfter.at.getTime() && row.id - startAfter.id > 0n)) yield row;
    }
  },
});

/** Rows for a `unique` merge, whose one position may be a row of another shard. */
export const posts = job({
  resumable: true,
  async *run(_, { startAfter, shard }) {
    for (let n = 0; n < 4; n += 1) {
      const row = {
        at: new Date(1_700_000_000_000 + n),
        id: 2n ** 64n + BigInt(shard.range[0]),
        text: `${n} of ${shard.id}`,
      };
      if (!startAfter || (row.at.getTime() - startAfter.at.getTime() || row.id - startAfter.id) > 0) yield row;
    }
  },
});
