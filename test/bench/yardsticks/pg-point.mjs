// @ts-check
import pg from 'pg';
import { sideOf } from '../harness/point-queries.mjs';

/** @param {{ url: string }} options */
export async function client({ url }) {
  const pool = new pg.Pool({ connectionString: url });
  return sideOf(
    async (id) => (await pool.query('SELECT id, name, stock FROM items WHERE id = $1', [id])).rows,
    () => pool.end(),
  );
}
