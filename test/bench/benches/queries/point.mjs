// @ts-check
import pg from 'pg';
import { startChild } from '../../harness/child.mjs';
import { compare } from '../../harness/compare.mjs';
import { itemCount } from '../../harness/point-queries.mjs';
import { progress } from '../../harness/report.mjs';
import { startSide } from '../../harness/side.mjs';

const moduleOf = (/** @type {string} */ path) => new URL(`../../${path}.mjs`, import.meta.url).href;

/** One row of a PostgreSQL shard by its primary key, through a job and as a statement. @param {{ rounds: number, quick: boolean }} options */
export async function run({ rounds, quick }) {
  const server = await startChild(moduleOf('yardsticks/store-servers'), 'postgres', { databases: 1 }).catch(() =>
    progress('queries/point is left out: PostgreSQL is not installed.'),
  );
  if (!server) return [];
  const client = { url: server.ready[0] };
  await fill(client.url);
  const sides = [
    await startSide({ name: 'Muster', module: moduleOf('muster/point'), servers: 0, client }),
    await startSide({ name: 'pg', module: moduleOf('yardsticks/pg-point'), servers: 0, client }),
  ];
  const results = [];
  for (const way of ['job', 'statement']) {
    for (const [shape, atOnce] of Object.entries({ many: 16, one: 1 })) {
      const label = `queries/point/${way}/${shape}`;
      const order = { way, atOnce, ms: quick ? 300 : 1_000 };
      const wanted = [/** @type {const} */ ({ name: label, figure: 'rate', unit: 'queries/s', better: 'higher' })];
      results.push(...(await compare({ label, sides: sides.map((side) => [side, order]), wanted, rounds, warmUp: 3 })));
    }
  }
  await Promise.all(sides.map((side) => side.close()));
  await server.close();
  return results;
}

/** @param {string} url */
async function fill(url) {
  const client = new pg.Client(url);
  await client.connect();
  await client.query(`CREATE TABLE items (id int PRIMARY KEY, name text, stock int);
    INSERT INTO items SELECT id, 'item ' || id, id % 1000 FROM generate_series(0, ${itemCount - 1}) AS id`);
  await client.query('VACUUM ANALYZE items');
  await client.end();
}
