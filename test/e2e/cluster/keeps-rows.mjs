// `keeps-rows.mjs DIR [inline]`: reads streams and calls of mixed sizes over a link that is cut, keeps everything, and compares it at the end.
// Prints what it has done.
import { connect } from '@muster/coordinator';
import { spoil } from '@muster/rexi';
import { Proxy } from '@muster/testkit/chaos';
import { startNode } from '@muster/worker';
import fc from 'fast-check';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { rowsOf } from './mixed-rows.mjs';

const secret = 'the secret of a cluster that keeps its rows';
const done = { overwrites: false, rows: 0, resumed: 0 };
const probe = Buffer.of(0);
spoil(probe);
done.overwrites = probe[0] !== 0;

const proxy = await Proxy.open();
const node = await startNode({
  id: 'a',
  listen: 'ws://127.0.0.1:0',
  advertise: [new URL(proxy.address).host],
  secret: Buffer.from(secret),
  jobs: fileURLToPath(new URL('../jobs/mixed-rows.mjs', import.meta.url)),
  dataDir: process.argv[2],
  inline: process.argv[3] === 'inline',
  note: (event) => void (done.resumed += Number(event === 'session-resumed')),
});
proxy.target = Number(new URL(node.address).port);
const cluster = await connect({ nodes: [proxy.address], secret });

const run = fc.oneof(
  fc.tuple(fc.nat(3_000), fc.nat(120)),
  fc.tuple(fc.nat(200), fc.integer({ min: 400, max: 20_000 })),
  fc.tuple(fc.constant(400), fc.integer({ min: 4_000, max: 12_000 })),
  fc.tuple(fc.nat(8), fc.integer({ min: 30_000, max: 70_000 })),
  fc.tuple(fc.nat(1), fc.integer({ min: 900_000, max: 1_300_000 })),
);
const stream = fc.record({ job: fc.constantFrom('shared', 'shared', 'inline'), runs: fc.array(run, { maxLength: 5 }) });
const scene = fc.record({
  streams: fc.array(stream, { minLength: 1, maxLength: 4 }),
  calls: fc.array(fc.oneof(fc.nat(600), fc.nat(70_000)), { maxLength: 40 }),
  cut: fc.nat(500_000),
});

async function holds({ streams, calls, cut }) {
  const args = streams.map(({ runs }, i) => ({ stream: i, runs }));
  const sent = [...rowsOf({ stream: 'call', runs: calls.map((size) => [1, size]) })];
  proxy.of('coordinator').at(-1).cutAfter('down', cut);
  const [answers, ...kept] = await Promise.all([
    Promise.all(sent.map((value) => cluster.call('echo', value))),
    ...streams.map(({ job }, i) => cluster.stream(job, args[i]).toArray()),
  ]);
  done.rows += kept.flat().length;
  return isDeepStrictEqual(answers, sent) && kept.every((rows, i) => isDeepStrictEqual(rows, [...rowsOf(args[i])]));
}

try {
  await fc.assert(fc.asyncProperty(scene, holds), { numRuns: 30, endOnFailure: true });
  console.log(JSON.stringify(done));
} finally {
  await cluster.close();
  await node.close();
  await proxy.close();
}
