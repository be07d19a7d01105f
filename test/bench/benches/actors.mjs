// @ts-check
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { compare, isMeasured } from '../harness/compare.mjs';
import { repeat, summary } from '../harness/figures.mjs';
import { cachedLogsOf, familyOf, proportionOf } from '../harness/processes.mjs';
import { scratch, startMuster } from '../muster/cluster.mjs';
import { progress } from '../harness/report.mjs';
import { startChild } from '../harness/child.mjs';
import { isThere } from '../yardsticks/store-servers.mjs';
import { copies } from './actors/copies.mjs';
import { told } from './actors/told.mjs';
import { freePorts } from '../yardsticks/moleculer-call.mjs';

export const about = 'acknowledged messages of durable actors, next to plain ones';

const ms = 1_000;
const mbInMiB = 1.048576;
/** Actors begin, and code is compiled as it runs. */
const warmUp = 3;

/** @param {{ rounds: number, quick: boolean }} options */
export async function run({ rounds, quick }) {
  const plain = await startMuster({ bench: 'actors', servers: 1 });
  const results = await beside({ log: 'lmdb', plain, rounds });
  if (isThere('nats-server')) results.push(...(await onJetStream({ plain, rounds })));
  else progress('JetStream is left out: there is no program nats-server on the path.');
  await plain.close();
  results.push(...(await copies(rounds)), ...(await told(rounds)));
  return isMeasured('actors/many') ? [...results, ...(await many(quick ? 20_000 : 200_000))] : results;
}

/** @param {{ plain: import('../harness/side.mjs').Side, rounds: number }} options */
async function onJetStream(options) {
  const { server: port } = await freePorts();
  const args = ['--jetstream', '--store_dir', '.', '--addr', '127.0.0.1', '--port', String(port)];
  const module = new URL('../yardsticks/store-servers.mjs', import.meta.url).href;
  const server = await startChild(module, 'server', { program: 'nats-server', args, ready: 'Server is ready' });
  const results = await beside({
    ...options,
    log: 'jetstream',
    logs: { kind: 'nats', servers: [`nats://127.0.0.1:${port}`] },
  });
  await server.close();
  return results;
}

/** Small writes, one at a time. Each ends when it has reached the disk. @param {{ path: string }} order */
async function writeThrough({ path }) {
  const [size, entry] = [256 * 1024, Buffer.alloc(64, 1)];
  const file = await open(path, constants.O_WRONLY | constants.O_CREAT | constants.O_DSYNC);
  await file.write(Buffer.alloc(size));
  let at = 0;
  const write = () => file.write(entry, 0, entry.length, (at = (at + entry.length) % size));
  return repeat(ms, 1, write).finally(() => file.close());
}

/** Durable actors beside plain ones. @param {{ log: string, plain: import('../harness/side.mjs').Side, rounds: number, logs?: object }} options */
async function beside({ log, plain, rounds, logs }) {
  const durable = await startMuster({ bench: 'actors', servers: 1, ...(logs && { logs }) });
  const disk = { name: 'bare writes to the disk', measure: writeThrough };
  const results = [];
  for (const actors of [1, 100]) {
    const label = `actors/${log}/${actors}`;
    const wanted = [
      { name: label, figure: 'rate', unit: 'messages/s', better: /** @type {const} */ ('higher') },
      { name: `${label}/p99`, figure: 'p99', unit: 'ms', better: /** @type {const} */ ('lower') },
    ];
    results.push(
      ...(await compare({
        label,
        sides: [
          [durable, { kind: 'durable', actors, ms }],
          [
            { ...plain, name: 'plain actors' },
            { kind: 'plain', actors, ms },
          ],
          // One actor waits for the disk with each message, and plain actors say nothing about that.
          ...(logs === undefined && actors === 1
            ? [/** @type {const} */ ([disk, { path: join(scratch(), 'entries') }])]
            : []),
        ],
        wanted,
        rounds,
        warmUp,
      })),
    );
  }
  await durable.close();
  return results;
}

/** Uses each actor, and then each again. A tenth is measured by both of its visits. @param {number} count */
async function many(count) {
  const muster = await startMuster({ bench: 'actors', servers: 1 });
  const memory = () => muster.servers.flatMap(({ pid }) => familyOf(pid)).map(({ pid }) => proportionOf(pid) * mbInMiB);
  const peak = { all: 0, own: 0 };
  const watch = setInterval(() => {
    const all = memory().reduce((sum, one) => sum + one, 0);
    const cached = muster.servers.reduce((sum, { pid }) => sum + cachedLogsOf(pid) * mbInMiB, 0);
    [peak.all, peak.own] = [Math.max(peak.all, all), Math.max(peak.own, all - cached)];
  }, 1_000);
  const seconds = Array.from({ length: 10 }, () => 0);
  for (const sum of [1, 2]) {
    for (const [tenth, before] of seconds.entries()) {
      const rate = await muster.client.ask('visit', {
        from: (tenth * count) / 10,
        to: ((tenth + 1) * count) / 10,
        sum,
      });
      seconds[tenth] = before + count / 10 / rate;
      progress(
        `actors/many: visit ${sum}, tenth ${tenth + 1}: ${rate.toFixed(0)}/s, ${memory().map(Math.round).join(' + ')} MB`,
      );
    }
  }
  clearInterval(watch);
  await muster.close();
  return [
    { name: 'actors/many', unit: 'messages/s', ...summary(seconds.map((each) => count / 5 / each)) },
    { name: 'actors/many/last-tenth', unit: 'of the first', ...summary([(seconds[0] ?? 0) / (seconds[9] ?? 0)]) },
    { name: 'actors/many/memory', unit: 'MB peak', ...summary([peak.all]) },
    { name: 'actors/many/memory/without-file-cache', unit: 'MB peak', ...summary([peak.own]) },
  ];
}
