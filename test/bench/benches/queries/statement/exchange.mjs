// @ts-check
import { readFileSync, writeFileSync } from 'node:fs';
import { compare } from '../../../harness/compare.mjs';
import { statements } from '../../../harness/exchange.mjs';
import { familyOf } from '../../../harness/processes.mjs';
import { startSide } from '../../../harness/side.mjs';
import { scratch, startMuster } from '../../../muster/cluster.mjs';

/** @typedef {import('../../../harness/side.mjs').Side} Side */

/**
 * Statements whose rows four nodes must exchange. Nodes on one machine are no faster than one DuckDB, so this tells how the work is shared.
 * @param {{ rounds: number, quick: boolean }} options
 */
export async function run({ rounds, quick }) {
  const rows = quick ? 5e6 : 1e7;
  const ours = await startLoaded(rows);
  const tenth = await startLoaded(rows / 10);
  const module = new URL('../../../yardsticks/duckdb-exchange.mjs', import.meta.url).href;
  const one = await startSide({ name: 'one DuckDB', module, servers: 0, client: { rows, directory: scratch() } });
  const results = [];
  for (const [title, text] of Object.entries(statements)) {
    const label = `queries/statement/exchange/${title}`;
    const { answer } = await one.measure({ text });
    const measure = async () => {
      const figures = await sharesOf(ours, { text });
      if (figures.answer !== answer) throw new Error(`${title} is wrong: ${figures.answer} instead of ${answer}.`);
      return { ...figures, growth: figures.memory / (await sharesOf(tenth, { text, insists: true })).memory };
    };
    /** @param {string} name @param {string} figure @param {string} unit @returns {import('../../../harness/compare.mjs').Wanted} */
    const lower = (name, figure, unit) => ({ name: `${label}/${name}`, figure, unit, better: 'lower' });
    const wanted = [
      lower('processor', 'cpu', 'ms'),
      lower('busiest-processor', 'busiestTime', '%'),
      lower('busiest-bytes', 'busiestBytes', '%'),
      lower('through-service', 'throughService', '%'),
      lower('memory', 'memory', 'MiB'),
      lower('memory-with-ten-times-the-rows', 'growth', 'times'),
    ];
    results.push(
      ...(await compare({
        label,
        sides: [
          [{ name: ours.name, measure }, {}],
          [one, { text }],
        ],
        wanted,
        rounds,
        warmUp: 2,
      })),
    );
  }
  await Promise.all([ours, tenth, one].map((side) => side.close()));
  return results;
}

/** @param {number} rows */
async function startLoaded(rows) {
  const side = await startMuster({ bench: 'exchange', servers: 4 });
  await side.client.ask('load', rows);
  return side;
}

/** `memory` is the peak of the largest executor. @param {Side} side @param {object} order */
async function sharesOf(side, order) {
  const executors = () => side.servers.flatMap(({ pid }) => familyOf(pid).slice(1));
  // This resets the peak.
  for (const { pid } of executors()) orEnded(() => writeFileSync(`/proc/${pid}/clear_refs`, '5'));
  const before = await countsOf(side);
  const { cpu = Number.NaN, service = Number.NaN, answer = Number.NaN } = await side.measure(order);
  const after = await countsOf(side);
  const grown = (/** @type {'ticks' | 'bytes'} */ key) =>
    after.map((counts, at) => counts[key] - (before[at]?.[key] ?? 0));
  const peaks = executors().map(({ pid }) =>
    orEnded(() => /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]),
  );
  return {
    answer,
    cpu,
    busiestTime: (100 * Math.max(...grown('ticks'))) / sumOf(grown('ticks')),
    busiestBytes: (100 * Math.max(...grown('bytes'))) / sumOf(grown('bytes')),
    throughService: (100 * service) / (service + sumOf(grown('bytes'))),
    memory: Math.max(...peaks.map((peak) => Number(peak ?? 0))) / 1024,
  };
}

/** @param {Side} side */
const countsOf = ({ servers }) =>
  Promise.all(
    servers.map(async (server) => ({
      ticks: sumOf(familyOf(server.pid).map(({ ticks, ended }) => ticks + ended)),
      bytes: Number(await server.ask('received')),
    })),
  );

/** @param {number[]} numbers */
const sumOf = (numbers) => numbers.reduce((sum, each) => sum + each, 0);

/** Undefined: the process has ended. @template T @param {() => T} use */
function orEnded(use) {
  try {
    return use();
  } catch {
    return undefined;
  }
}
