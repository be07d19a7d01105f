// @ts-check
import { setTimeout as sleep } from 'node:timers/promises';
import { startChild } from '../../harness/child.mjs';
import { compare, isMeasured } from '../../harness/compare.mjs';
import { summary } from '../../harness/figures.mjs';
import { progress } from '../../harness/report.mjs';

const moduleOf = (/** @type {string} */ path) => new URL(`../../${path}.mjs`, import.meta.url).href;
const startCopy = (/** @type {object} */ options) => startChild(moduleOf('muster/actors-told'), 'copy', options);
const idleMs = 5_000;

/** What waits for notifications: `actors/send` and `actors/idle`. @param {number} rounds */
export async function told(rounds) {
  if (!isMeasured('actors/send') && !isMeasured('actors/idle')) return [];
  const options = { databases: 2, counts: true };
  const server = await startChild(moduleOf('yardsticks/store-servers'), 'postgres', options).catch(() =>
    progress('PostgreSQL is left out: it is not installed.'),
  );
  if (server === undefined) return [];
  const [forSend = '', forIdle = ''] = /** @type {string[]} */ (server.ready);
  const results = [
    ...(isMeasured('actors/send') ? await send(forSend, rounds) : []),
    ...(isMeasured('actors/idle') ? await idle(forIdle, () => server.ask('statements'), rounds) : []),
  ];
  await server.close();
  return results;
}

/** @param {string} url @param {number} rounds */
async function send(url, rounds) {
  const copy = await startCopy({ jobs: 'actors-told', url });
  const measure = (/** @type {object} */ order) => copy.ask('measure', order);
  const results = await compare({
    label: 'actors/send',
    sides: [
      [
        { name: 'Muster', measure },
        { by: 'send', count: 100 },
      ],
      [
        { name: 'a call that records', measure },
        { by: 'call', count: 100 },
      ],
    ],
    wanted: [{ name: 'actors/send', figure: 'rate', unit: 'hops/s', better: 'higher' }],
    rounds,
    warmUp: 3,
  });
  await copy.close();
  return results;
}

/** @param {string} url @param {() => Promise<number>} statements so far, `set transaction` too @param {number} rounds */
async function idle(url, statements, rounds) {
  const copies = [];
  for (let count = 0; count < 2; count += 1) {
    copies.push(await startCopy({ jobs: 'queue-copy', url }));
    await copies.at(-1)?.ask('useQueue');
  }
  await sleep(idleMs);
  const rates = [];
  for (let round = 1; round <= rounds; round += 1) {
    progress(`actors/idle: round ${round} of ${rounds}`);
    const [before, began] = [await statements(), performance.now()];
    await sleep(idleMs);
    rates.push((1_000 * ((await statements()) - before)) / (performance.now() - began));
  }
  await Promise.all(copies.map((copy) => copy.close()));
  return [{ name: 'actors/idle', unit: 'statements/s', ...summary(rates) }];
}
