// @ts-check
import { startChild } from './child.mjs';
import { familyOf, ticksPerSecond } from './processes.mjs';
import { profiled } from './profiles.mjs';

/**
 * One of the things that are compared: its servers and its client, each in a process of its own. The module exports
 * `serve`, whose `ready` is an address, and `client`, whose verb `measure` returns figures. `others`: processes that work for it as well.
 * @typedef {{
 *   readonly name: string,
 *   readonly module: string,
 *   readonly servers: number,
 *   readonly serving?: object,
 *   readonly client?: object,
 *   readonly others?: readonly number[],
 *   readonly places?: { readonly servers: import('@muster/testkit/chaos').Place, readonly client: import('@muster/testkit/chaos').Place },
 * }} SideOptions
 */

/** @typedef {Record<string, number>} Figures */

/**
 * @typedef {{
 *   readonly name: string,
 *   readonly servers: readonly import('./child.mjs').Child[],
 *   readonly client: import('./child.mjs').Child,
 *   measure(order: object): Promise<Figures>,
 *   profile(label: string, order: object): Promise<void>,
 *   close(): Promise<void>,
 * }} Side
 */

/**
 * @param {SideOptions} options
 * @returns {Promise<Side>}
 */
export async function startSide(options) {
  const { name, module, servers: count, serving = {}, client: calling = {}, others = [], places } = options;
  const servers = await Promise.all(
    Array.from({ length: count }, (_, index) => startChild(module, 'serve', { index, ...serving }, places?.servers)),
  );
  const addresses = servers.map(({ ready }) => ready);
  const client = await startChild(module, 'client', { addresses, ...calling }, places?.client);
  const pids = [client.pid, ...servers.map(({ pid }) => pid)];
  return {
    name,
    servers,
    client,
    measure: (order) => withProcessorTime([...pids, ...others], () => client.ask('measure', order)),
    profile: (label, order) => profiled(label, pids, () => client.ask('measure', order)),
    async close() {
      await client.close();
      await Promise.all(servers.map((server) => server.close()));
    },
  };
}

/**
 * A side of two equal processes, which each get the whole order. The module exports `copy`, whose verb `measure` returns a count.
 * @param {string} name @param {string} module @param {object} options @param {number} database its pid
 * @returns {Promise<Side>}
 */
export async function startCopies(name, module, options, database) {
  const client = await startChild(module, 'copy', options);
  const servers = [client, await startChild(module, 'copy', options)];
  const pids = servers.map(({ pid }) => pid);
  const measure = async (/** @type {object} */ order) => {
    const began = performance.now();
    const all = await Promise.all(servers.map((copy) => copy.ask('measure', order)));
    const count = all.reduce((sum, figures) => sum + figures.count, 0);
    return { count, rate: (1_000 * count) / (performance.now() - began) };
  };
  return {
    name,
    servers,
    client,
    measure: (order) => withProcessorTime([...pids, database], () => measure(order)),
    profile: (label, order) => profiled(label, pids, () => measure(order)),
    close: async () => void (await Promise.all(servers.map((copy) => copy.close()))),
  };
}

/**
 * With `cpu`, the milliseconds of processor time that all processes together have taken for each of `count`: the same on a machine
 * that others use as well, where times are theirs, too.
 * @param {readonly number[]} pids
 * @param {() => Promise<Figures>} work
 */
export async function withProcessorTime(pids, work) {
  const before = ticksOf(pids);
  const figures = await work();
  const { count } = figures;
  if (count === undefined) return figures;
  return { ...figures, cpu: (1_000 * (ticksOf(pids) - before)) / ticksPerSecond / count };
}

/** Includes children that have ended, or the sum would fall when a pool shrinks. @param {readonly number[]} pids */
function ticksOf(pids) {
  return pids.flatMap(familyOf).reduce((sum, { ticks, ended }) => sum + ticks + ended, 0);
}
