import { createReadStream } from 'node:fs';
import { join } from 'node:path';

/** Sends the small tables to each of `nodes`, and each shard to those of them that the cluster's map names. */
export async function load(cluster, folder, nodes) {
  async function send(name, node) {
    const receive = (args) => cluster.jobs.receive({ name, pieces: [], ...args }, { node });
    await receive({ first: true });
    for await (const piece of createReadStream(join(folder, `${name}.duckdb`), { highWaterMark: 2 ** 19 }))
      await receive({ pieces: [piece] });
    await receive({ last: true });
  }

  async function fill(node) {
    await send('small', node);
    for (const shard of cluster.shards) if (shard.nodes.includes(node)) await send(shard.id, node);
  }
  await Promise.all(nodes.map(fill));
}
