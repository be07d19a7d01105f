import { Cluster } from 'muster';
import { createHash } from 'node:crypto';
import type { Readable } from 'node:stream';
import { PassThrough } from 'node:stream';
import { expect, it, onTestFinished } from 'vitest';
import { jobsFile } from '../harness/executor-rig.ts';

const jobs = jobsFile('byte-streams.mjs');
/** Only for what hangs: these calls wait for dozens of processes, which a busy machine starts slowly. */
const patient = { timeout: 200_000 };

interface Download {
  readonly pid: number;
  readonly stream: Readable;
}

const processesOf = (results: readonly { pid: number }[]): number => new Set(results.map(({ pid }) => pid)).size;

it('Downloads that nobody reads all begin, in a bounded number of processes, and other calls run alone', async () => {
  await using cluster = await Cluster.start(jobs, { temporary: true });
  const calls = Array.from({ length: 80 }, () => cluster.call('download', undefined, patient));
  const downloads = (await Promise.all(calls)) as Download[];
  expect(processesOf(downloads)).toBeLessThan(40);
  const other = (await cluster.call('downloadAlone')) as Download;
  expect(downloads.map(({ pid }) => pid)).not.toContain(other.pid);
  for (const { stream } of [...downloads, other]) stream.destroy();
});

it('Uploads that trickle let a fast one of the same job pass, and arrive whole', async () => {
  await using cluster = await Cluster.start(jobs, { temporary: true });
  const uploads = Array.from({ length: 50 }, () => new PassThrough());
  const sent = createHash('sha1');
  const trickle = setInterval(() => {
    sent.update('a');
    for (const upload of uploads) upload.write('a');
  }, 60);
  onTestFinished(() => clearInterval(trickle));
  const slow = Promise.allSettled(uploads.map((upload) => cluster.call('hashWhere', upload)));
  await cluster.call('hashWhere', new PassThrough().end('fast'), patient);
  clearInterval(trickle);
  for (const upload of uploads) upload.end();
  const hash = sent.digest('hex');
  expect(await slow).toMatchObject(uploads.map(() => ({ value: { hash } })));
});

it(
  'A job that is declared exclusive never shares: beyond the room for slow clients, its calls are refused',
  { tags: 'long' },
  async () => {
    await using cluster = await Cluster.start(jobs, { temporary: true });
    const calls = Array.from({ length: 50 }, () => cluster.call('downloadAlone', undefined, patient));
    const settled = await Promise.allSettled(calls);
    const begun = settled.flatMap((call) => (call.status === 'fulfilled' ? (call.value as Download) : []));
    const codes = settled.flatMap((call) => (call.status === 'rejected' ? (call.reason as { code: string }).code : []));
    expect(new Set(codes)).toEqual(new Set(['overloaded']));
    expect(processesOf(begun)).toBe(begun.length);
    for (const { stream } of begun) stream.destroy();
  },
);
