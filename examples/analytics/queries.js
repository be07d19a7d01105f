// Queries derived from TPC-H, with the parameters for which it publishes answers. The SQL runs on each shard.
// An order and its items are on the same shard, so they can be joined there.

const desc = (field) => ({ field, direction: 'desc' });

const paid = 'l_extendedprice * (1 - l_discount)';

/** Prices by status. An average cannot be combined, but its sum and its count can. */
export async function q1(db) {
  const groups = await db.grouped(
    `SELECT l_returnflag, l_linestatus, sum(l_quantity) AS sum_qty, sum(l_extendedprice) AS sum_base_price,
       sum(${paid}) AS sum_disc_price, sum(${paid} * (1 + l_tax)) AS sum_charge, sum(l_discount) AS discounts, count(*) AS count_order
     FROM lineitem WHERE l_shipdate <= DATE '1998-09-02' GROUP BY ALL`,
    {
      by: ['l_returnflag', 'l_linestatus'],
      of: {
        sum_qty: 'sum',
        sum_base_price: 'sum',
        sum_disc_price: 'sum',
        sum_charge: 'sum',
        discounts: 'sum',
        count_order: 'sum',
      },
    },
  );
  return groups.map(({ discounts, ...row }) => {
    const mean = (total) => Number(total) / Number(row.count_order);
    return { ...row, avg_qty: mean(row.sum_qty), avg_price: mean(row.sum_base_price), avg_disc: mean(discounts) };
  });
}

/** The most valuable orders that wait to be shipped. The best ten of all are among the best ten of each shard. */
export const q3 = (db) =>
  db.merged(
    `SELECT l_orderkey, sum(${paid}) AS revenue, o_orderdate, o_shippriority
     FROM lineitem JOIN orders ON o_orderkey = l_orderkey JOIN customer ON c_custkey = o_custkey
     WHERE c_mktsegment = 'BUILDING' AND o_orderdate < DATE '1995-03-15' AND l_shipdate > DATE '1995-03-15'
     GROUP BY ALL ORDER BY revenue DESC, o_orderdate, l_orderkey LIMIT 10`,
    { orderBy: [desc('revenue'), 'o_orderdate', 'l_orderkey'], limit: 10 },
  );

/** Revenue within each nation of a region. */
export const q5 = (db) =>
  db.grouped(
    `SELECT n_name, sum(${paid}) AS revenue
     FROM lineitem JOIN orders ON o_orderkey = l_orderkey JOIN customer ON c_custkey = o_custkey
       JOIN supplier ON s_suppkey = l_suppkey AND s_nationkey = c_nationkey
       JOIN nation ON n_nationkey = s_nationkey JOIN region ON r_regionkey = n_regionkey
     WHERE r_name = 'ASIA' AND o_orderdate BETWEEN DATE '1994-01-01' AND DATE '1994-12-31' GROUP BY ALL`,
    { by: ['n_name'], of: { revenue: 'sum' }, orderBy: [desc('revenue')] },
  );

/** What some discounts have cost. */
export const q6 = (db) =>
  db.grouped(
    `SELECT sum(l_extendedprice * l_discount) AS revenue FROM lineitem
     WHERE l_shipdate BETWEEN DATE '1994-01-01' AND DATE '1994-12-31' AND l_discount BETWEEN 0.05 AND 0.07 AND l_quantity < 24`,
    { of: { revenue: 'sum' } },
  );

/** The customers who have returned the most. They have orders on all shards, so no shard can leave one out. Details come second. */
export async function q10(db) {
  const worst = await db.grouped(
    `SELECT o_custkey, sum(${paid}) AS revenue FROM lineitem JOIN orders ON o_orderkey = l_orderkey
     WHERE l_returnflag = 'R' AND o_orderdate BETWEEN DATE '1993-10-01' AND DATE '1993-12-31' GROUP BY ALL`,
    { by: ['o_custkey'], of: { revenue: 'sum' }, orderBy: [desc('revenue')], limit: 20 },
  );
  const customers = await db.small(
    `SELECT c_custkey, c_name, c_acctbal, n_name, c_address, c_phone, c_comment
     FROM customer JOIN nation ON n_nationkey = c_nationkey WHERE c_custkey IN (SELECT unnest($1::JSON::BIGINT[])) ORDER BY c_custkey`,
    { values: [worst.map(({ o_custkey }) => o_custkey)] },
  );
  return worst.map(({ o_custkey, revenue }) => ({ ...customers.find((one) => one.c_custkey === o_custkey), revenue }));
}

/** Late items by way of shipping. */
export const q12 = (db) =>
  db.grouped(
    `SELECT l_shipmode, count_if(o_orderpriority IN ('1-URGENT', '2-HIGH')) AS high_line_count, count(*) - high_line_count AS low_line_count
     FROM lineitem JOIN orders ON o_orderkey = l_orderkey
     WHERE l_shipmode IN ('MAIL', 'SHIP') AND l_shipdate < l_commitdate AND l_commitdate < l_receiptdate
       AND l_receiptdate BETWEEN DATE '1994-01-01' AND DATE '1994-12-31' GROUP BY l_shipmode`,
    { by: ['l_shipmode'], of: { high_line_count: 'sum', low_line_count: 'sum' } },
  );

/** How many customers have how many orders: groups of groups. Those without any order appear on no shard. */
export async function q13(db) {
  const buyers = db.streamed(
    `SELECT o_custkey, count(*)::INTEGER AS orders FROM orders WHERE o_comment NOT LIKE '%special%requests%' GROUP BY ALL`,
    { by: ['o_custkey'], of: { orders: 'sum' } },
  );
  const counts = new Map();
  for await (const batch of buyers) for (const { orders } of batch) counts.set(orders, (counts.get(orders) ?? 0) + 1);
  const [{ customers }] = await db.small('SELECT count(*)::INTEGER AS customers FROM customer');
  counts.set(
    0,
    [...counts.values()].reduce((rest, count) => rest - count, customers),
  );
  const rows = Array.from(counts, ([c_count, custdist]) => ({ c_count, custdist }));
  return rows.sort((a, b) => b.custdist - a.custdist || b.c_count - a.c_count);
}

/** The share of promotions in a month's revenue. */
export async function q14(db) {
  const [{ promoted, revenue }] = await db.grouped(
    `SELECT sum(${paid}) FILTER (p_type LIKE 'PROMO%') AS promoted, sum(${paid}) AS revenue
     FROM lineitem JOIN part ON p_partkey = l_partkey WHERE l_shipdate BETWEEN DATE '1995-09-01' AND DATE '1995-09-30'`,
    { of: { promoted: 'sum', revenue: 'sum' } },
  );
  return [{ promo_revenue: (100 * Number(promoted)) / Number(revenue) }];
}

/** The largest orders. */
export const q18 = (db) =>
  db.merged(
    `WITH large AS (SELECT l_orderkey, sum(l_quantity) AS sum FROM lineitem GROUP BY ALL HAVING sum > 300)
     SELECT c_name, c_custkey, o_orderkey, o_orderdate, o_totalprice, sum
     FROM large JOIN orders ON o_orderkey = l_orderkey JOIN customer ON c_custkey = o_custkey
     ORDER BY o_totalprice DESC, o_orderdate, o_orderkey LIMIT 100`,
    { orderBy: [desc('o_totalprice'), 'o_orderdate', 'o_orderkey'], limit: 100 },
  );

/** Revenue from three kinds of parts that were flown and handed over. */
export const q19 = (db) =>
  db.grouped(
    `SELECT sum(${paid}) AS revenue FROM lineitem JOIN part ON p_partkey = l_partkey
     WHERE l_shipmode IN ('AIR', 'AIR REG') AND l_shipinstruct = 'DELIVER IN PERSON' AND (
       p_brand = 'Brand#12' AND p_size BETWEEN 1 AND 5 AND l_quantity BETWEEN 1 AND 11
         AND p_container IN ('SM CASE', 'SM BOX', 'SM PACK', 'SM PKG') OR
       p_brand = 'Brand#23' AND p_size BETWEEN 1 AND 10 AND l_quantity BETWEEN 10 AND 20
         AND p_container IN ('MED BAG', 'MED BOX', 'MED PKG', 'MED PACK') OR
       p_brand = 'Brand#34' AND p_size BETWEEN 1 AND 15 AND l_quantity BETWEEN 20 AND 30
         AND p_container IN ('LG CASE', 'LG BOX', 'LG PACK', 'LG PKG'))`,
    { of: { revenue: 'sum' } },
  );

/** Orders of a quarter that had a late item. */
export const q4 = (db) =>
  db.grouped(
    `SELECT o_orderpriority, count(*) AS order_count
     FROM orders SEMI JOIN lineitem ON l_orderkey = o_orderkey AND l_commitdate < l_receiptdate
     WHERE o_orderdate BETWEEN DATE '1993-07-01' AND DATE '1993-09-30' GROUP BY ALL`,
    { by: ['o_orderpriority'], of: { order_count: 'sum' } },
  );

/** Profit from green parts, by nation and year. */
export const q9 = (db) =>
  db.grouped(
    `SELECT n_name AS nation, year(o_orderdate) AS o_year, sum(${paid} - ps_supplycost * l_quantity) AS sum_profit
     FROM lineitem JOIN orders ON o_orderkey = l_orderkey JOIN part ON p_partkey = l_partkey
       JOIN partsupp ON ps_partkey = l_partkey AND ps_suppkey = l_suppkey
       JOIN supplier ON s_suppkey = l_suppkey JOIN nation ON n_nationkey = s_nationkey
     WHERE p_name LIKE '%green%' GROUP BY ALL`,
    { by: ['nation', 'o_year'], of: { sum_profit: 'sum' }, orderBy: ['nation', desc('o_year')] },
  );

/** The suppliers with the most revenue in a quarter. Several may share the first place. */
export async function q15(db) {
  const suppliers = await db.grouped(
    `SELECT s_suppkey, s_name, s_address, s_phone, sum(${paid}) AS total_revenue
     FROM lineitem JOIN supplier ON s_suppkey = l_suppkey
     WHERE l_shipdate BETWEEN DATE '1996-01-01' AND DATE '1996-03-31' GROUP BY ALL`,
    {
      by: ['s_suppkey', 's_name', 's_address', 's_phone'],
      of: { total_revenue: 'sum' },
      orderBy: [desc('total_revenue')],
    },
  );
  return suppliers.filter(({ total_revenue }) => total_revenue === suppliers[0].total_revenue);
}

/** Revenue from unusually small quantities. What is usual depends on all shards, so a first request finds that out. */
export async function q17(db) {
  const parts = await db.grouped(
    `SELECT l_partkey, sum(l_quantity) AS quantity, count(*) AS items FROM lineitem JOIN part ON p_partkey = l_partkey
     WHERE p_brand = 'Brand#23' AND p_container = 'MED BOX' GROUP BY ALL`,
    { by: ['l_partkey'], of: { quantity: 'sum', items: 'sum' } },
  );
  const [{ revenue }] = await db.grouped(
    `WITH usual AS (SELECT unnest($1::JSON::STRUCT(l_partkey BIGINT, quantity DECIMAL, items BIGINT)[], recursive := true))
     SELECT sum(l_extendedprice) AS revenue FROM lineitem JOIN usual USING (l_partkey) WHERE 5 * l_quantity * items < quantity`,
    { values: [parts], of: { revenue: 'sum' } },
  );
  return [{ avg_yearly: revenue === null ? null : Number(revenue) / 7 }];
}
