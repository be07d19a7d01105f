// @ts-check
import { count, sum } from '@muster/rexi/reduction';
import { partials } from '@muster/worker/jobs';
import { ordersOf } from '../harness/orders.mjs';

/** @param {{ groups: number, shards: number }} args @param {import('@muster/worker/jobs').JobContext} ctx */
export async function* byCustomer({ groups, shards }, ctx) {
  yield* partials(ctx, ordersOf(Number(ctx.shard?.id), shards, groups), {
    by: ({ customer }) => [customer],
    of: { orders: count(), total: sum(({ amount }) => amount) },
  });
}
