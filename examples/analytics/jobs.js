import { declareTables } from 'muster/sql';
import { db, smallTables } from './database.js';

// An order and its items are on the same shard, so they can be joined there.
export const tables = declareTables({
  database: db,
  sharded: { orders: 'o_orderkey', lineitem: 'l_orderkey' },
  whole: smallTables,
});

export { receive } from './load.js';
export const { exportShard, importShard, checkShard, dropShard } = db.moves;
