// @ts-check
import { startChild } from '../../harness/child.mjs';
import { compare, isMeasured } from '../../harness/compare.mjs';
import { familyOf, proportionOf } from '../../harness/processes.mjs';
import { progress } from '../../harness/report.mjs';

const moduleOf = (/** @type {string} */ path) => new URL(`../../${path}.mjs`, import.meta.url).href;
const [actors, callers, calls] = [1_000, 64, 2_000];

/** `actors/copies`: the same calls through two copies of a service, and through one. @param {number} rounds */
export async function copies(rounds) {
  const label = 'actors/copies';
  if (!isMeasured(label)) return [];
  const server = await startChild(moduleOf('yardsticks/store-servers'), 'postgres', { databases: 2 }).catch(() =>
    progress('PostgreSQL is left out: it is not installed.'),
  );
  if (server === undefined) return [];
  const [forTwo = '', forOne = ''] = /** @type {string[]} */ (server.ready);
  const sides = [await service('Muster', forTwo, 2), await service('one copy', forOne, 1)];
  const results = await compare({
    label,
    sides: sides.map((side) => [side, {}]),
    wanted: [
      { name: label, figure: 'rate', unit: 'messages/s', better: 'higher' },
      { name: `${label}/memory`, figure: 'memory', unit: 'MiB', better: 'lower' },
    ],
    rounds,
    warmUp: 2,
  });
  await Promise.all(sides.map((side) => side.close()));
  await server.close();
  return results;
}

/** @param {string} name @param {string} url @param {number} length */
async function service(name, url, length) {
  const all = await Promise.all(
    Array.from({ length }, () => startChild(moduleOf('muster/actors-copies'), 'copy', { url })),
  );
  const measure = async () => {
    const began = performance.now();
    await Promise.all(
      all.map((copy) => copy.ask('call', { actors, callers: callers / length, calls: calls / length })),
    );
    const rate = (1_000 * calls) / (performance.now() - began);
    return {
      rate,
      memory: all.flatMap(({ pid }) => familyOf(pid)).reduce((sum, { pid }) => sum + proportionOf(pid), 0),
    };
  };
  return { name, measure, close: () => Promise.all(all.map((copy) => copy.close())) };
}
