// @ts-check
import { Cluster } from 'muster';
import { loads, underLoad } from '../harness/ordinary-loads.mjs';

/** A service with a cluster of default settings. @param {{ load: string }} options */
export async function local({ load }) {
  return serve(load, await Cluster.local({ jobs: jobsOf(load) }));
}

/** A service with a node inside. @param {{ load: string }} options */
export async function start({ load }) {
  return serve(load, await Cluster.start(jobsOf(load)));
}

/** @param {string} load */
function jobsOf(load) {
  return new URL(loads[load]?.isShared ? '../jobs/ordinary-shared.mjs' : '../jobs/ordinary.mjs', import.meta.url);
}

/** @param {string} load @param {Cluster<any>} cluster */
function serve(load, cluster) {
  return underLoad(
    load,
    (job, args) => cluster.call(job, args),
    () => cluster.close(),
  );
}
