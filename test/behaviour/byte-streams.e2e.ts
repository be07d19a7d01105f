import { testFolder } from '@muster/rigs/cleanup';
import { isAlive } from '@muster/testkit/chaos';
import { Cluster } from 'muster';
import { bytesResponse, sendBytes } from 'muster/http';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { PassThrough, Readable, Writable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { jobsFile } from '../harness/executor-rig.ts';
import { Lab } from '../harness/lab.ts';
import { lacksRelease, lastRelease, releasedBuild } from '../harness/released-build.ts';
import { throughout, until } from '../harness/wait.ts';

const jobs = jobsFile('byte-streams.mjs');
const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

const data = randomBytes(3_000_000);
const hashOf = (bytes: Uint8Array): string => createHash('sha1').update(bytes).digest('hex');
const upload = (): Readable => Readable.from([data.subarray(0, 10), data.subarray(10)]);

/** A stream without an end, which counts its bytes. */
function endless(): Readable & { made: number } {
  const read = (): void => {
    stream.made += 65_536;
    stream.push(Buffer.alloc(65_536));
  };
  const stream = Object.assign(new Readable({ read }), { made: 0 });
  return stream;
}

/** Like a file of busboy, which ends as if it were whole when it reaches its size limit. */
const formFile = (): PassThrough & { truncated: boolean } => Object.assign(new PassThrough(), { truncated: false });

/** A file in which a job notes what has happened to it. */
function notesFile(): { notes: string; noted: () => string } {
  const notes = join(testFolder('muster-streams-'), 'notes');
  writeFileSync(notes, '');
  return { notes, noted: () => readFileSync(notes, 'utf8') };
}

describe.each(['Cluster.start', 'a node'])('With %s', (where) => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster =
      where === 'a node'
        ? await lab.cluster([(await lab.node('n1', { jobs })).address])
        : await Cluster.start(jobs, { temporary: true });
  });
  afterAll(() => cluster.close());

  describe.each(['a job', 'a child job'])('%s', (who) => {
    const call = <T>(job: string, args?: unknown, options?: object): Promise<T> =>
      (who === 'a job'
        ? cluster.call(job, args, options)
        : cluster.call('viaChild', { job, args }, options)) as Promise<T>;

    it('gets and returns a Uint8Array and a Buffer as what they are', async () => {
      const bytes = [Uint8Array.of(1), Buffer.of(1), new Uint8Array(data), data];
      expect(await call('types', bytes)).toEqual(['Uint8Array', 'Buffer', 'Uint8Array', 'Buffer']);
      expect(await call('made')).toStrictEqual({ bytes: Uint8Array.of(1), buffer: Buffer.of(2) });
    });

    it('gets and returns blobs and files with their names and types', async () => {
      const file = new File([data], 'ü.pdf', { type: 'application/pdf', lastModified: 5 });
      const [same, blob] = await call<[File, Blob]>('echo', [file, new Blob([], { type: 'a/b' })]);
      expect(same).toBeInstanceOf(File);
      expect([same.name, same.type, same.lastModified]).toEqual(['ü.pdf', 'application/pdf', 5]);
      expect(hashOf(new Uint8Array(await same.arrayBuffer()))).toBe(hashOf(data));
      expect([blob.constructor, blob.type, blob.size]).toEqual([Blob, 'a/b', 0]);
    });

    it('gets and returns each stream as its own kind, and they can be read in any order', async () => {
      const given = { node: upload(), web: new Blob([data]).stream(), empty: Readable.from([]) };
      const { node, web, empty } = await call<typeof given>('echo', given);
      expect([node instanceof Readable, web instanceof ReadableStream]).toEqual([true, true]);
      expect(hashOf(await buffer(web as never))).toBe(hashOf(data));
      expect(await text(empty)).toBe('');
      expect(hashOf(await buffer(node))).toBe(hashOf(data));
    });

    it('slows an upload that it does not read, and ends when the upload fails', async () => {
      const { notes, noted } = notesFile();
      const stream = endless();
      const failure = call('stalls', { stream, notes }).catch((error: unknown) => error);
      await until('the job reads', () => existsSync(`${notes}.read`));
      await throughout('the upload waits', 300, () => stream.made < 12_000_000);
      stream.destroy(new Error('reset'));
      expect(await failure).toMatchObject({ code: 'cancelled', cause: { message: 'reset' } });
      await until('the job was aborted', () => noted() === 'aborted');
    });

    it('gets all bytes of an upload that has another listener', async () => {
      const stream = Readable.from([data.subarray(0, 10), data.subarray(10)]).on('data', () => undefined);
      expect(await call('hash', stream)).toBe(hashOf(data));
    });

    it('releases its input when it fails', async () => {
      const stream = endless();
      await expect(call('refuses', stream)).rejects.toThrow('no PDF');
      await until('the input is destroyed', () => stream.destroyed);
    });

    it('fails if a multipart parser has cut its file off', async () => {
      const file = formFile();
      const hash = call('hash', file);
      file.truncated = true;
      file.end(data);
      await expect(hash).rejects.toMatchObject({ code: 'cancelled', cause: { code: 'limit' } });
    });

    it('reads a multipart file to its end when it fails, so that the parser goes on', async () => {
      const file = formFile();
      file.write(data);
      await expect(call('refuses', file)).rejects.toThrow('no PDF');
      file.end(data);
      await until('the file is over', () => file.destroyed);
      expect(file.readableEnded).toBe(true);
    });

    it('ends when the reader of its result leaves', async () => {
      const { notes, noted } = notesFile();
      for await (const _ of await call<Readable>('endless', notes)) break;
      await until('its stream is closed', () => noted() === 'closed');
    });

    it('passes the error of its stream to the reader', async () => {
      await expect(call<Readable>('breaks').then(text)).rejects.toThrow('the disk is gone');
    });
  });

  it('a failed upload closes the input of the program to which it is piped, in a process that lives on', async () => {
    const [leaves, stays] = [new PassThrough(), new PassThrough()];
    const start = (stream: Readable) =>
      cluster.call('viaProgram', stream) as Promise<{ pid: number; stdout: Readable }>;
    const [left, neighbour] = await Promise.all([start(leaves), start(stays)]);
    leaves.destroy(new Error('reset'));
    await until('the program has ended', () => !isAlive(left.pid));
    stays.end('whole');
    expect(await text(neighbour.stdout)).toBe('whole');
  });

  it('a signal ends the stream that a job has returned', async () => {
    const { notes, noted } = notesFile();
    const controller = new AbortController();
    const stream = (await cluster.call('endless', notes, { signal: controller.signal })) as Readable;
    controller.abort();
    await expect(text(stream)).rejects.toMatchObject({ code: 'cancelled' });
    await until('its stream is closed', () => noted() === 'closed');
  });

  it('a call that has read from a stream is never repeated, and its crash refuses no other upload', async () => {
    const { notes, noted } = notesFile();
    for (let calls = 1; calls <= 4; calls += 1) {
      const call = cluster.call('crashes', { stream: upload(), notes }, { retry: { executor_lost: 2 } });
      await expect(call).rejects.toMatchObject({ code: 'executor_lost' });
      expect(noted()).toBe('run '.repeat(calls));
    }
  });

  it('a generator reads a stream, and yields each Uint8Array as one', async () => {
    const rows = (await cluster.stream('chunks', upload()).toArray()) as Uint8Array[];
    expect(rows[0]?.constructor).toBe(Uint8Array);
    expect(hashOf(Buffer.concat(rows))).toBe(hashOf(data));
  });

  it('a handler of an actor gets and returns streams, and no message overtakes one with a blob', async () => {
    const folder = cluster.actor('folder', 'a');
    expect(await folder.call('hash', upload())).toBe(hashOf(data));
    expect(hashOf(await buffer((await folder.call('echo', upload())) as Readable))).toBe(hashOf(data));
    await Promise.all([new Blob(['a']), 'b', new Blob(['c']), 'd'].map((item) => folder.call('add', item)));
    expect(await folder.call('list')).toEqual(['a', 'b', 'c', 'd']);
  });

  it.each([false, true])(
    'a blob reaches an actor although its sender ends at once, with an error: %s',
    async (fails) => {
      const key = `posted ${fails}`;
      await cluster.call('posts', { key, fails }).catch(() => undefined);
      await expect.poll(() => cluster.actor('folder', key).call('list')).toEqual(['late', 'behind']);
    },
  );

  it('a map sends items with a Uint8Array in batches', async () => {
    const items = Array.from({ length: 8 }, (_, at) => Uint8Array.of(at));
    const seen = (await cluster.map('refOf', items, { batch: 8 }).toArray()) as [string, string][];
    expect(new Set(seen.map(([type]) => type))).toEqual(new Set(['Uint8Array']));
    expect(new Set(seen.map(([, ref]) => ref)).size).toBeLessThan(items.length);
  });

  it('an upload that is also piped elsewhere waits for its job', async () => {
    const stream = endless();
    const failure = cluster.call('stalls', { stream, notes: notesFile().notes }).catch(() => undefined);
    stream.pipe(new Writable({ write: (_chunk, _encoding, done) => void setImmediate(done) }));
    await until('the job reads', () => stream.made > 1_000_000);
    await throughout('the upload waits', 300, () => stream.made < 6_000_000);
    stream.destroy(new Error('reset'));
    await failure;
  });

  it('a fan-out refuses a stream and takes a blob', async () => {
    const parts = { parts: [1, 2] };
    const stream = upload();
    await expect(cluster.all('hash', stream, parts)).rejects.toThrow('Pass a Blob instead');
    expect(await cluster.call('hash', stream)).toBe(hashOf(data));
    await expect(cluster.all('breaks', undefined, parts)).rejects.toThrow('only a call to one job');
    expect(await cluster.scatter('textOf', new Blob(['a']), parts).toArray()).toEqual(['a', 'a']);
    const files = (await cluster.map('file', ['a', 'b'], { batch: 2 }).toArray()) as File[];
    expect(files.map(({ name }) => name)).toEqual(['a', 'b']);
  });

  it('a stream that was read, or has objects, is refused, and so is one in a stored value', async () => {
    const read = upload();
    await buffer(read);
    await expect(cluster.call('hash', { read })).rejects.toThrow(/args\.read .* read already/);
    const peeked = upload();
    await peeked[Symbol.asyncIterator]().next();
    await expect(cluster.call('hash', peeked, { timeout: 10_000 })).rejects.toThrow('another reader');
    await expect(cluster.call('hash', Readable.from([{}]))).rejects.toThrow('must have bytes or text');
    await expect(cluster.put(new PassThrough())).rejects.toThrow('read it into a Buffer');
  });

  it('a route converts an upload, sends a file under its name, and still answers when its job fails', async () => {
    const server = createServer((req, res) => {
      const job = req.url?.slice(1) ?? '';
      const result = cluster.call(job, job === 'file' ? 'ü.csv' : req) as Promise<Readable>;
      sendBytes(res, result).catch((error: Error) => res.writeHead(422).end(error.message));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const post = (job: string): Promise<Response> =>
      fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/${job}`, { method: 'POST', body: data });
    try {
      expect(hashOf(new Uint8Array(await (await post('piped')).arrayBuffer()))).toBe(hashOf(data));
      const refusal = await post('refuses');
      expect([refusal.status, await refusal.text()]).toEqual([422, expect.stringContaining('no PDF')]);
      expect(Object.fromEntries((await post('file')).headers)).toMatchObject({
        'content-type': 'text/csv',
        'content-length': '3',
        'content-disposition': "attachment; filename*=UTF-8''%C3%BC.csv",
      });
    } finally {
      server.close().closeAllConnections();
    }
  });

  it('a Response takes plain bytes, and tells their length', async () => {
    const response = await bytesResponse(cluster.call('echo', Uint8Array.of(97)) as Promise<Uint8Array>);
    expect([response.headers.get('content-length'), await response.text()]).toEqual(['1', 'a']);
  });

  it('a Response ends its job when its body is cancelled', async () => {
    const { notes, noted } = notesFile();
    const response = await bytesResponse(cluster.call('endless', notes) as Promise<Readable>);
    await response.body?.cancel();
    await until('its stream is closed', () => noted() === 'closed');
  });
});

it('A durable actor takes and returns streams, and keeps its state over a restart', async () => {
  const dataDir = testFolder('muster-streams-');
  for (const hashes of [[hashOf(data)], [hashOf(data), hashOf(data)]]) {
    await using cluster = await Cluster.start(jobs, { dataDir });
    expect(await text((await cluster.actor('archive', 'a').call('add', upload())) as Readable)).toBe(hashes.join());
  }
});

it('Jobs whose clients have stalled leave the only slot of a node to others', async () => {
  const node = await lab.node('small', { jobs, args: ['--executors', '1'] });
  const cluster = await lab.cluster([node.address]);
  const download = (await cluster.call('endless', notesFile().notes)) as Readable;
  const stalled = new PassThrough();
  const hashed = cluster.call('hash', stalled);
  expect(await cluster.call('echo', 1)).toBe(1);
  stalled.end(data);
  expect(await hashed).toBe(hashOf(data));
  let bytes = 0;
  for await (const chunk of download) if ((bytes += (chunk as Buffer).length) > 5_000_000) break;
});

it('Jobs in the process of their caller pass bytes on unchanged', async () => {
  await using cluster = await Cluster.local({ jobs, nodes: 1, inline: true });
  expect(hashOf(await buffer((await cluster.call('inlined', upload())) as Readable))).toBe(hashOf(data));
});

it.skipIf(lacksRelease(lastRelease))('A node of 0.6 gets a Buffer, and refuses blobs and streams', async () => {
  const old = join(testFolder('muster-streams-'), 'jobs.mjs');
  writeFileSync(old, 'export const type = async ({ bytes }) => bytes.constructor.name;');
  const node = await lab.node('old', { jobs: old, command: (await releasedBuild()).worker });
  const cluster = await lab.cluster([node.address]);
  expect(await cluster.call('type', { bytes: Uint8Array.of(1) })).toBe('Buffer');
  const items = Array.from({ length: 4 }, () => ({ bytes: Uint8Array.of(1) }));
  expect(await cluster.map('type', items, { batch: 4 }).toArray()).toEqual(items.map(() => 'Buffer'));
  for (const bytes of [new Blob(['a']), upload()])
    await expect(cluster.call('type', { bytes })).rejects.toMatchObject({
      code: 'version_mismatch',
      message: expect.stringContaining('takes no blobs or streams') as string,
    });
});
