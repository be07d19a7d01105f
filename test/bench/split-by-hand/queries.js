// What the service does with the answers of the shards. Each query gets `cluster.jobs`, whose SQL is in jobs.js.
import { db } from './database.js';

const desc = (field) => ({ field, direction: 'desc', compare: 'number' });

/** Every shard sees all small tables, so any key will do. */
const anyShard = { key: 'small' };

/** The groups of a job as rows, with these names for the elements of their key. */
async function grouped(job, names = [], options = {}) {
  const named = (key) => Object.fromEntries(names.map((name, at) => [name, key[at]]));
  return (await job.reduce(undefined, options)).map(({ key, value }) => ({ ...value, ...named(key) }));
}

const first = (limit, job, order) => job.merge({ order }, { ...order, limit }).toArray();

export async function q1(jobs) {
  const groups = await grouped(jobs.q1, ['l_returnflag', 'l_linestatus']);
  return groups.map(({ discounts, ...row }) => {
    const mean = (total) => Number(total) / Number(row.count_order);
    return { ...row, avg_qty: mean(row.sum_qty), avg_price: mean(row.sum_base_price), avg_disc: mean(discounts) };
  });
}

export const q3 = (jobs) => first(10, jobs.q3, db.order(desc('revenue'), 'o_orderdate', 'l_orderkey'));
export const q5 = (jobs) => grouped(jobs.q5, ['n_name'], { orderBy: [desc('revenue')] });
export const q6 = (jobs) => grouped(jobs.q6);

export async function q10(jobs) {
  const worst = await grouped(jobs.q10, ['id'], { orderBy: [desc('revenue')], limit: 20 });
  const ids = worst.map(({ id }) => id);
  const customers = await jobs.customers.stream(ids, anyShard).toArray();
  return worst.map(({ id, revenue }) => ({ ...customers.find((one) => one.c_custkey === id), revenue }));
}

export const q12 = (jobs) => grouped(jobs.q12, ['l_shipmode']);

export async function q13(jobs) {
  const counts = new Map();
  for await (const batch of jobs.q13.groups().batches())
    for (const { value } of batch) counts.set(value.orders, (counts.get(value.orders) ?? 0) + 1);
  const [{ customers }] = await jobs.customerCount.stream(undefined, anyShard).toArray();
  const buyers = [...counts.values()].reduce((all, count) => all + count, 0);
  const rows = Array.from(counts.set(0, customers - buyers), ([c_count, custdist]) => ({ c_count, custdist }));
  return rows.sort((a, b) => b.custdist - a.custdist || b.c_count - a.c_count);
}

export async function q14(jobs) {
  const [{ promoted, revenue }] = await grouped(jobs.q14);
  return [{ promo_revenue: (100 * Number(promoted)) / Number(revenue) }];
}

export const q18 = (jobs) => first(100, jobs.q18, db.order(desc('o_totalprice'), 'o_orderdate', 'o_orderkey'));
export const q19 = (jobs) => grouped(jobs.q19);
