import { Engine } from 'muster/engine';
import { checkpoint } from 'muster/engine/jobs';
import { actor } from 'muster/jobs';
import { queue } from 'muster/queue';
import { declareTables } from 'muster/sql';
import { readFile } from 'node:fs/promises';

export { runs } from 'muster/engine/jobs';
export const tables = declareTables({ files: { sales: 'sales/*.csv' } });
export const shipments = queue();

export async function prices() {
  return new Map(Object.entries(JSON.parse(await readFile('prices.json', 'utf8'))));
}

export async function price(item) {
  const found = (await prices()).get(item);
  if (found === undefined) throw Object.assign(new Error(`We sell no ${item}.`), { status: 404 });
  return found;
}

export async function cheapest(reference) {
  const [[item]] = [...(await reference.get())].toSorted(([, a], [, b]) => a - b);
  return item;
}

export const account = actor({
  durable: true,
  isolation: 'shared',
  init: () => ({ ordered: [], sent: [] }),
  handlers: {
    async order(state, id) {
      state.ordered.push(id);
    },
    async sent(state, id) {
      state.sent.push(id);
    },
    read: async (state) => state,
  },
});

export const pack = checkpoint(async ({ id }, ctx) => ctx.log(`packing ${id}`));

export const send = checkpoint(async ({ customer, id }, ctx) => {
  // The step runs again if its node is lost.
  await ctx.cluster.actors.account(customer).sent(id, { idempotencyKey: `sent ${id}` });
});

export async function ship(order, ctx) {
  const engine = new Engine(ctx.cluster, { run: `ship-${ctx.queued.id}` });
  engine.register('pack', { args: order });
  engine.register('send', { args: order });
  const { status } = await engine.execute().done; // if a step fails, the queue retries
  if (status === 'paused') throw new Error(`The shipment of ${order.id} is paused.`);
}
