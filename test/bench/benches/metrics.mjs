// @ts-check
import { Counter, Histogram, MetricsSnapshot, Registry } from '@muster/metrics';
import { systemClock } from '@muster/rexi';
import { RequestMetrics } from '../../../packages/coordinator/dist/metrics/request-metrics.js';
import { JobMetrics } from '../../../packages/worker/dist/node/metrics/job-metrics.js';
import { flags } from '../harness/child.mjs';
import { compare, isMeasured } from '../harness/compare.mjs';
import { median, summary } from '../harness/figures.mjs';
import { progress } from '../harness/report.mjs';
import { startMuster } from '../muster/cluster.mjs';

export const about = 'what it costs to count and measure, and what an open dashboard costs a node';

const args = { text: 'x'.repeat(80) };
/** Rounds of one measurement, so that a round takes some milliseconds. */
const times = 200_000;

/** @param {{ rounds: number }} options */
export async function run({ rounds }) {
  const counter = new Counter();
  const histogram = new Histogram();
  const results = [
    measured('metrics/counter', rounds, () => counter.add()),
    measured('metrics/histogram', rounds, (n) => histogram.observe(n % 100)),
  ];
  const perCall = {
    node: measured('metrics/call/node', rounds, nodeSide()),
    service: measured('metrics/call/service', rounds, serviceSide()),
  };
  results.push(perCall.node, perCall.service);
  const muster = await startMuster({ bench: 'metrics', jobs: 'call', servers: 1, inline: true });
  for (const job of ['inline', 'shared', 'exclusive']) {
    if (!isMeasured(`metrics/share/${job}`)) continue;
    progress(`metrics/share/${job}`);
    const order = { job, ms: 700, inFlight: 64, args };
    for (let round = 0; round < 3; round += 1) await muster.measure(order);
    const shares = [];
    for (let round = 0; round < rounds; round += 1) {
      const { rate = 0 } = await muster.measure(order);
      // Node and service work at the same time, so that a call takes less than both need for it.
      shares.push(((perCall.node.value + perCall.service.value) * rate) / 1e7);
    }
    results.push({ name: `metrics/share/${job}`, unit: '% of a call', ...summary(shares) });
  }
  results.push(...(await beside(muster, rounds)), ...(await dashboards(muster, rounds)));
  await muster.close();
  return [...results, scrape(rounds)];
}

/** Processor time of a call, beside processes that count nothing. @param {import('../harness/side.mjs').Side} muster @param {number} rounds */
async function beside(muster, rounds) {
  flags.push('--import', new URL('../muster/uncounted.mjs', import.meta.url).href);
  const uncounted = await startMuster({ bench: 'metrics', jobs: 'call', servers: 1, inline: true });
  flags.splice(-2);
  const order = { job: 'inline', ms: 300, inFlight: 64, args };
  const results = await compare({
    label: 'metrics/processor',
    sides: [
      [muster, order],
      [{ ...uncounted, name: 'without metrics' }, order],
    ],
    wanted: [{ name: 'metrics/processor', figure: 'cpu', unit: 'ms', better: 'lower' }],
    rounds: 5 * rounds,
    warmUp: 8,
  });
  await uncounted.close();
  return results;
}

/**
 * The share of a core that the agent of a node takes while nobody looks at the dashboard, and while ten pages are open.
 * @param {import('../harness/side.mjs').Side} muster
 * @param {number} rounds
 */
async function dashboards({ client, servers: [node] }, rounds) {
  const results = [];
  for (const perSecond of [0, 1_000]) {
    const name = `metrics/dashboard/${perSecond === 0 ? 'idle' : `${perSecond}-calls`}`;
    if (!isMeasured(name)) continue;
    progress(name);
    /** @param {number} pages @param {number} settled milliseconds until the node has noticed */
    const share = async (pages, settled) => {
      await client.ask('show', pages);
      const order = { job: 'shared', ms: 4_000, perSecond, args };
      await client.ask('keepCalling', { ...order, ms: settled });
      const [before, began] = [await node?.ask('computed'), performance.now()];
      await client.ask('keepCalling', order);
      return (100 * ((await node?.ask('computed')) - before)) / (performance.now() - began);
    };
    // What was done before costs the node something for a while.
    await client.ask('keepCalling', { job: 'shared', ms: 4_000, perSecond, args });
    /** @type {[number[], number[]]} */
    const [closed, open] = [[], []];
    for (let round = 0; round < rounds; round += 1) {
      // The dashboard goes on asking for 3 s.
      closed.push(await share(0, 3_500));
      open.push(await share(10, 1_500));
    }
    const yardstick = { name: 'closed', ...summary(closed) };
    results.push({ name, unit: '% of a core', ...summary(open), yardstick, ratio: yardstick.value / median(open) });
  }
  return results;
}

/** Nanoseconds of each call of `work`. @param {string} name @param {number} rounds @param {(n: number) => void} work */
function measured(name, rounds, work) {
  progress(name);
  const round = () => {
    const began = performance.now();
    for (let n = 0; n < times; n += 1) work(n);
    return ((performance.now() - began) * 1e6) / times;
  };
  for (let warmUp = 0; warmUp < 5; warmUp += 1) round();
  return { name, unit: 'ns', ...summary(Array.from({ length: Math.max(rounds, 5) }, round)) };
}

/** What a node does for each call, on its clock. */
function nodeSide() {
  const metrics = new JobMetrics(systemClock);
  const entry = { name: 'add', lane: 'default', stream: false, isolation: 'exclusive' };
  const job = /** @type {any} */ ({ entry, task: {}, since: 0, began: 0.2, parkedMs: 0 });
  return () => {
    metrics.began(job);
    metrics.over(job);
  };
}

/** What a service does for each call. */
function serviceSide() {
  const jobs = { names: ['add'], has: (/** @type {string} */ job) => job === 'add' };
  const metrics = new RequestMetrics(systemClock, () => jobs);
  const end = { job: 'add', began: 0, rows: 1, missing: [], trace: undefined, error: undefined };
  return () => {
    metrics.asked('add', 'first');
    metrics.over(end);
  };
}

/** @param {number} rounds */
function scrape(rounds) {
  progress('metrics/scrape');
  const registry = new Registry();
  const metrics = new JobMetrics(systemClock, registry);
  const names = Array.from({ length: 50 }, (_, n) => `job-${n}`);
  metrics.know(/** @type {any} */ (names.map((name) => ({ name, lane: 'default' }))));
  const once = () => {
    const began = performance.now();
    new MetricsSnapshot(registry.collect()).text();
    return performance.now() - began;
  };
  for (let warmUp = 0; warmUp < 50; warmUp += 1) once();
  const looks = Array.from({ length: rounds }, () => median(Array.from({ length: 20 }, once)));
  return { name: 'metrics/scrape/50-jobs', unit: 'ms', ...summary(looks) };
}
