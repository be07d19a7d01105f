import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join, parse } from 'node:path';
import { Cluster, connect, progressBar } from 'muster';

const [from = 'photos', to = 'thumbnails'] = process.argv.slice(2);

// NODES lists the nodes of your machines. Without it, the jobs run on this one.
const { NODES, SECRET = 'secret' } = process.env;
const cluster = NODES
  ? await connect({ nodes: NODES.split(','), secretFile: SECRET })
  : await Cluster.start(new URL('jobs.js', import.meta.url));

const names = (await readdir(from)).filter((name) => /\.(jpe?g|png|webp)$/i.test(name)).sort();
await mkdir(to, { recursive: true });
const bar = progressBar({ label: 'thumbnails', total: names.length });
const failed = [];

async function convert(name) {
  const image = await readFile(join(from, name));
  const small = await cluster.jobs.thumbnail({ image, width: 320 }, { timeout: 60_000, retry: { overloaded: 5 } });
  await writeFile(join(to, `${parse(name).name}.webp`), small);
}

// Eight loops share one list, so at most eight images are in memory here.
const rest = names.values();
const loops = Array.from({ length: 8 }, async () => {
  for (const name of rest) {
    await convert(name).catch((error) => failed.push(`${name}: ${error.message}`));
    bar.add();
  }
});
await Promise.all(loops);
bar.end();
await cluster.close();

console.log(`${names.length - failed.length} of ${names.length} images are in ${to}.`);
for (const line of failed) console.error(line);
if (failed.length > 0) process.exitCode = 1;
