// @ts-check
import { declareTables, postgres, sql } from 'muster/sql';

const database = postgres({ url: () => String(process.env['ITEMS_URL']) });

export const tables = declareTables({ database, sharded: { items: 'id' } });
export const item = database.select({ query: (id) => sql`SELECT id, name, stock FROM items WHERE id = ${id}` });
