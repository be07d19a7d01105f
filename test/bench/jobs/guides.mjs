// @ts-check
import { BatchClient } from '@muster/pipeline';
import { checkpoint } from '@muster/workflow/jobs';
import { actor, job } from 'muster/jobs';
import { queue } from 'muster/queue';
import { partials, sum } from 'muster/reduce';
import { rowsOf } from '../harness/guide-calls.mjs';
import * as plain from './guides-plain.mjs';

export { catalog } from '@muster/pipeline';
export { runs } from '@muster/workflow/jobs';
export { echo } from './guides-plain.mjs';

/** @typedef {import('./guides-plain.mjs').Rows} Rows */
/** @typedef {import('muster/jobs').JobContext} Context */

export const wait = job({ isolation: 'shared', run: plain.wait });
export const fetched = job({ args: 'values', run: plain.echo });
export const parent = (/** @type {Rows} */ rows, /** @type {Context} */ ctx) => ctx.cluster.call('echo', rows);

/** @param {Rows} rows @param {Context} ctx */
export async function reporting(rows, ctx) {
  ctx.log('begun');
  ctx.progress(50);
  return rows;
}

/** @param {Rows} rows @param {Context} ctx */
export async function lingering(rows, ctx) {
  ctx.waitUntil(new Promise(setImmediate));
  return rows;
}

export const listed = job({
  resumable: true,
  async *run(/** @type {Rows} */ rows) {
    yield* rows;
  },
});

/** @param {Rows} rows @param {Context} ctx */
export async function* totals(rows, ctx) {
  yield* partials(ctx, rows, { by: ({ city }) => [city], of: { total: sum((/** @type {any} */ row) => row.price) } });
}

export const account = actor({
  durable: true,
  init: () => ({ count: 0, rows: rowsOf(0) }),
  onReminder: async () => {},
  handlers: {
    async replace(state, /** @type {Rows} */ rows) {
      state.count += 1;
      state.rows = rows;
    },
    async edit(state, /** @type {number} */ size) {
      if (state.rows.length === 0) state.rows = rowsOf(size);
      const row = state.rows[state.count++ % size];
      if (row) row.price += 1;
    },
    async read(state, /** @type {number} */ size) {
      if (state.rows.length === 0) state.rows = rowsOf(size);
      return state.rows.at(-1);
    },
    remind: async (_state, _args, ctx) => ctx.remind('unpaid', 3_600_000),
  },
});

export const room = actor({
  isolation: 'shared',
  init: () => ({}),
  handlers: { say: async (_state, /** @type {Rows} */ rows, ctx) => ctx.publish(rows) },
});

export const work = queue();
export const wide = queue({ perNode: 100 });
export const idle = queue();

export const step = checkpoint(async (/** @type {{ name: string, rows: Rows }} */ { name, rows }, ctx) => {
  ctx.document.insert(ctx.document.root, { name, fields: { result: { rows } } });
});
export const nothing = checkpoint(async () => 'token');

/** @param {{ partition: string, storage: any }} args @param {Context} ctx */
export async function stage({ partition, storage }, ctx) {
  const batches = await BatchClient.open({ catalog: ctx.cluster.actor('catalog', 'guides'), storage, partition });
  await batches.stage('copy', { reads: ['rows'] }, ({ rows }) => ({ copy: /** @type {Rows} */ (rows) }));
  await batches.close();
}
