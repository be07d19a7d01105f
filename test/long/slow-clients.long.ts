import { LongRun } from '@muster/rexi/testing';
import { Cluster } from 'muster';
import { PassThrough, type Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { jobsFile } from '../harness/executor-rig.ts';

const seed = LongRun.seed();

/** So many that most of them share processes. */
const clientCount = 48;
/** Some clients pause for this many ms more than the rest, so that their processes are silent beside cancelled jobs. */
const silenceMs = 18_000;

interface Client {
  readonly does: 'stay' | 'leave' | 'time out';
  readonly bytes: Buffer;
  /** How many bytes it sends before its pause. */
  readonly first: number;
  readonly pauseMs: number;
  readonly computesMs: number;
}

function drawClient(random: LongRun): Client {
  const does = random.pick(['stay', 'stay', 'leave', 'time out'] as const);
  const bytes = Buffer.alloc(1 + random.int(1_000_000), `${random.int(2 ** 30)}`);
  const isLate = does === 'stay' && random.int(2) === 0;
  const pauseMs = 4_000 + random.int(2_000) + (isLate ? silenceMs : 0);
  return { does, bytes, first: random.int(bytes.length), pauseMs, computesMs: isLate ? 0 : random.int(1_000) };
}

it(`Slow clients get their bytes while others leave or time out (MUSTER_SEED=${seed})`, async () => {
  console.info(`MUSTER_SEED=${seed}`);
  await using cluster = await Cluster.start(jobsFile('byte-streams.mjs'), { temporary: true });
  const pids = new Set<unknown>();

  async function serve({ does, bytes, first, pauseMs, computesMs }: Client, begun: () => void): Promise<string> {
    const stream = new PassThrough();
    stream.write(bytes.subarray(0, first));
    const onProgress = (pid: unknown): void => {
      pids.add(pid);
      begun();
      if (does === 'stay') void sleep(pauseMs).then(() => stream.end(bytes.subarray(first)));
      if (does === 'leave') void sleep(pauseMs).then(() => stream.destroy(new Error('left')));
    };
    try {
      const options = { onProgress, timeout: does === 'time out' ? pauseMs : 60_000 };
      const copy = (await cluster.call('copies', { stream, computesMs }, options)) as Readable;
      return bytes.equals(await buffer(copy)) ? 'its bytes' : 'other bytes';
    } catch (error) {
      begun();
      return does === 'stay' ? String(error) : (error as { code: string }).code;
    }
  }

  const random = new LongRun(seed);
  const clients = random.list(clientCount, () => drawClient(random));
  const outcomes: Promise<string>[] = [];
  for (const client of clients) await new Promise<void>((begun) => outcomes.push(serve(client, begun)));

  const expected = { stay: 'its bytes', leave: 'cancelled', 'time out': 'deadline' };
  expect(await Promise.all(outcomes)).toEqual(clients.map(({ does }) => expected[does]));
  expect(pids.size).toBeLessThan(clientCount);
}, 120_000);
