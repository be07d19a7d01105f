// @ts-check

/** Each needs the rows by a column other than `id`, by which they are sharded. */
export const statements = {
  join: 'SELECT count(*) AS n, sum(price * seconds)::BIGINT AS total FROM orders JOIN visits ON visits.order_id = orders.id',
  groups:
    'SELECT customer, sum(price)::BIGINT AS total FROM orders GROUP BY customer ORDER BY total DESC, customer LIMIT 10',
  distinct: 'SELECT count(DISTINCT customer) AS n FROM orders',
};

/** The tables of one of `count` shards. There are half as many customers as orders. @param {number} rows @param {number} at @param {number} count */
export const tablesOf = (rows, at, count) => `
  CREATE TABLE orders AS SELECT id, (hash(id) % ${rows / 2})::BIGINT AS customer, (hash(id, 1) % 1000)::INTEGER AS price FROM range(${at}, ${rows}, ${count}) AS r(id);
  CREATE TABLE visits AS SELECT id, (hash(-id) % ${rows})::BIGINT AS order_id, (hash(id, 2) % 600)::INTEGER AS seconds FROM range(${at}, ${rows}, ${count}) AS r(id)`;

/** @param {unknown} rows */
export const spelled = (rows) =>
  JSON.stringify(rows, (_, value) => (typeof value === 'bigint' ? String(value) : value));
