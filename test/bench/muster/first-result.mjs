// @ts-check
// A first call, on one node.
import { Cluster } from 'muster';

/** @type {Cluster<typeof import('../jobs/start.mjs')>} */
const cluster = await Cluster.local({ jobs: new URL('../jobs/start.mjs', import.meta.url), nodes: 1 });
console.log(await cluster.jobs.add({ a: 1, b: 2 }));
await cluster.close();
