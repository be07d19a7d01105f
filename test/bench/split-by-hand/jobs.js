// The SQL for one shard, derived from TPC-H with the parameters for which it publishes answers.
// An order and its items are on the same shard, so they can be joined there. The benchmark copies this folder into `examples/analytics`.
import { sql } from 'muster/sql';
import { db } from './database.js';

const paid = sql`l_extendedprice * (1 - l_discount)`;

/** Prices by status. An average cannot be combined, but its sum and its count can. */
export const q1 = db.groups({
  query: () => sql`
    SELECT l_returnflag, l_linestatus, sum(l_quantity) AS sum_qty, sum(l_extendedprice) AS sum_base_price,
      sum(${paid}) AS sum_disc_price, sum(${paid} * (1 + l_tax)) AS sum_charge, sum(l_discount) AS discounts, count(*) AS count_order
    FROM lineitem WHERE l_shipdate <= DATE '1998-09-02' GROUP BY ALL`,
  by: ['l_returnflag', 'l_linestatus'],
  of: {
    sum_qty: 'sum',
    sum_base_price: 'sum',
    sum_disc_price: 'sum',
    sum_charge: 'sum',
    discounts: 'sum',
    count_order: 'sum',
  },
});

/** The most valuable orders that wait to be shipped. The best ten of all are among the best ten of each shard. */
export const q3 = db.select({
  query: () => sql`
    SELECT l_orderkey, sum(${paid}) AS revenue, o_orderdate, o_shippriority
    FROM lineitem JOIN orders ON o_orderkey = l_orderkey JOIN customer ON c_custkey = o_custkey
    WHERE c_mktsegment = 'BUILDING' AND o_orderdate < DATE '1995-03-15' AND l_shipdate > DATE '1995-03-15'
    GROUP BY ALL ORDER BY revenue DESC, o_orderdate, l_orderkey LIMIT 10`,
  order: ({ order }) => order,
  perShard: true,
});

/** Revenue within each nation of a region. */
export const q5 = db.groups({
  query: () => sql`
    SELECT n_name, sum(${paid}) AS revenue
    FROM lineitem JOIN orders ON o_orderkey = l_orderkey JOIN customer ON c_custkey = o_custkey
      JOIN supplier ON s_suppkey = l_suppkey AND s_nationkey = c_nationkey
      JOIN nation ON n_nationkey = s_nationkey JOIN region ON r_regionkey = n_regionkey
    WHERE r_name = 'ASIA' AND o_orderdate BETWEEN DATE '1994-01-01' AND DATE '1994-12-31' GROUP BY ALL`,
  by: ['n_name'],
  of: { revenue: 'sum' },
});

/** What some discounts have cost. */
export const q6 = db.groups({
  query: () => sql`
    SELECT sum(l_extendedprice * l_discount) AS revenue FROM lineitem
    WHERE l_shipdate BETWEEN DATE '1994-01-01' AND DATE '1994-12-31' AND l_discount BETWEEN 0.05 AND 0.07 AND l_quantity < 24`,
  of: { revenue: 'sum' },
});

/** The customers who have returned the most. They have orders on all shards, so no shard can leave one out. Details come second. */
export const q10 = db.groups({
  query: () => sql`
    SELECT o_custkey, sum(${paid}) AS revenue FROM lineitem JOIN orders ON o_orderkey = l_orderkey
    WHERE l_returnflag = 'R' AND o_orderdate BETWEEN DATE '1993-10-01' AND DATE '1993-12-31' GROUP BY ALL`,
  by: ['o_custkey'],
  of: { revenue: 'sum' },
});

export const customers = db.select({
  query: (ids) => sql`
    SELECT c_custkey, c_name, c_acctbal, n_name, c_address, c_phone, c_comment
    FROM customer JOIN nation ON n_nationkey = c_nationkey WHERE c_custkey IN (${sql.join(ids)}) ORDER BY c_custkey`,
});

/** Late items by way of shipping. */
export const q12 = db.groups({
  query: () => sql`
    SELECT l_shipmode, count_if(o_orderpriority IN ('1-URGENT', '2-HIGH')) AS high_line_count, count(*) - high_line_count AS low_line_count
    FROM lineitem JOIN orders ON o_orderkey = l_orderkey
    WHERE l_shipmode IN ('MAIL', 'SHIP') AND l_shipdate < l_commitdate AND l_commitdate < l_receiptdate
      AND l_receiptdate BETWEEN DATE '1994-01-01' AND DATE '1994-12-31' GROUP BY l_shipmode`,
  by: ['l_shipmode'],
  of: { high_line_count: 'sum', low_line_count: 'sum' },
});

/** How many customers have how many orders: groups of groups. Those without any order appear on no shard. */
export const q13 = db.groups({
  query: () => sql`
    SELECT o_custkey, count(*)::INTEGER AS orders FROM orders WHERE o_comment NOT LIKE '%special%requests%' GROUP BY ALL`,
  by: ['o_custkey'],
  of: { orders: 'sum' },
});

export const customerCount = db.select({
  query: () => sql`
    SELECT count(*)::INTEGER AS customers FROM customer`,
  perShard: true,
});

/** The share of promotions in a month's revenue. */
export const q14 = db.groups({
  query: () => sql`
    SELECT sum(${paid}) FILTER (p_type LIKE 'PROMO%') AS promoted, sum(${paid}) AS revenue
    FROM lineitem JOIN part ON p_partkey = l_partkey WHERE l_shipdate BETWEEN DATE '1995-09-01' AND DATE '1995-09-30'`,
  of: { promoted: 'sum', revenue: 'sum' },
});

/** The largest orders. */
export const q18 = db.select({
  query: () => sql`
    WITH large AS (SELECT l_orderkey, sum(l_quantity) AS sum FROM lineitem GROUP BY ALL HAVING sum > 300)
    SELECT c_name, c_custkey, o_orderkey, o_orderdate, o_totalprice, sum
    FROM large JOIN orders ON o_orderkey = l_orderkey JOIN customer ON c_custkey = o_custkey
    ORDER BY o_totalprice DESC, o_orderdate, o_orderkey LIMIT 100`,
  order: ({ order }) => order,
  perShard: true,
});

/** Revenue from three kinds of parts that were flown and handed over. */
export const q19 = db.groups({
  query: () => sql`
    SELECT sum(${paid}) AS revenue FROM lineitem JOIN part ON p_partkey = l_partkey
    WHERE l_shipmode IN ('AIR', 'AIR REG') AND l_shipinstruct = 'DELIVER IN PERSON' AND (
      p_brand = 'Brand#12' AND p_size BETWEEN 1 AND 5 AND l_quantity BETWEEN 1 AND 11
        AND p_container IN ('SM CASE', 'SM BOX', 'SM PACK', 'SM PKG') OR
      p_brand = 'Brand#23' AND p_size BETWEEN 1 AND 10 AND l_quantity BETWEEN 10 AND 20
        AND p_container IN ('MED BAG', 'MED BOX', 'MED PKG', 'MED PACK') OR
      p_brand = 'Brand#34' AND p_size BETWEEN 1 AND 15 AND l_quantity BETWEEN 20 AND 30
        AND p_container IN ('LG CASE', 'LG BOX', 'LG PACK', 'LG PKG'))`,
  of: { revenue: 'sum' },
});
