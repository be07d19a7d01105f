import { createReadStream } from 'node:fs';
import { appendFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';

/** The job that receives a file in pieces. It gets its name with the last one, so no query sees half a file. */
export async function receive({ name, pieces, first = false, last = false }, { dataDir }) {
  const file = join(dataDir, `${name}.duckdb`);
  if (first) await rm(`${file}.part`, { force: true });
  await appendFile(`${file}.part`, Buffer.concat(pieces), { flush: last });
  if (last) await rename(`${file}.part`, file);
}

/** Sends the small tables to each of `nodes`, and each shard to those of them that the cluster's map names. */
export async function load(cluster, folder, nodes) {
  async function send(name, node) {
    const tell = (args) => cluster.jobs.receive({ name, pieces: [], ...args }, { node });
    await tell({ first: true });
    for await (const piece of createReadStream(join(folder, `${name}.duckdb`), { highWaterMark: 2 ** 19 }))
      await tell({ pieces: [piece] });
    await tell({ last: true });
  }

  async function fill(node) {
    await send('small', node);
    for (const shard of cluster.shards) if (shard.nodes.includes(node)) await send(shard.id, node);
  }
  await Promise.all(nodes.map(fill));
}
