import { operate } from '@muster/coordinator';
import { freePort } from '@muster/rigs/servers';
import { processesWith } from '@muster/testkit/chaos';
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { Agent, request, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { afterAll, expect, it } from 'vitest';
import { examplesIn } from '../harness/examples.ts';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ timeouts: 'real' });
afterAll(() => lab.close());
const { copies, node, wordsOf, compile } = examplesIn(lab);

const port = await freePort();
const agent = new Agent({ keepAlive: true });
const large = Buffer.alloc(20_000_000, 'an upload');
const accepted: string[] = [];
let answered = 0;

/** Makes the service write its live memory to a file at SIGWINCH. Resident memory would include garbage, and what malloc keeps. */
const probe = join(lab.dir, 'probe.cjs');
writeFileSync(
  probe,
  `if (/service.js$/.test(process.argv[1])) process.on('SIGWINCH', () => {
  require('node:v8').setFlagsFromString('--expose-gc');
  const gc = require('node:vm').runInNewContext('gc');
  gc();
  setTimeout(() => {
    gc();
    require('node:fs').writeFileSync(__filename + process.pid, JSON.stringify(process.memoryUsage()));
  }, 200);
});`,
);

async function startService() {
  const service = node('uploads', wordsOf('uploads'), { PORT: String(port), NODE_OPTIONS: `--require "${probe}"` });
  await until('the service listens', () => service.output.includes('/uploads'), 60_000);
  return service;
}

const send = (path: string, body: Buffer) =>
  request({ host: '127.0.0.1', port, path, method: 'POST', agent }).end(body);

async function post(
  path: string,
  body: Buffer,
): Promise<{ status?: number | undefined; id?: string; sha256?: string }> {
  const [response] = (await once(send(path, body), 'response')) as [IncomingMessage];
  answered += 1;
  return { status: response.statusCode, ...((await json(response)) as object) };
}

async function checksum(body: Buffer, mayBeDown = false): Promise<void> {
  const answer = await post('/checksum', body);
  if (mayBeDown && answer.status === 503) return;
  assert.deepEqual(answer, { status: 200, sha256: createHash('sha256').update(body).digest('hex') });
}

async function upload(): Promise<void> {
  const { status, id = '' } = await post('/uploads', large);
  assert.equal(status, 202);
  accepted.push(id);
}

async function leave(body: Buffer): Promise<void> {
  const sent = send('/checksum', body).on('error', () => undefined);
  await once(sent, 'finish');
  sent.destroy();
}

const clients = (run: () => Promise<unknown>): Promise<unknown> => Promise.all(Array.from({ length: 8 }, run));

/** 5,000 small requests, three large ones, and clients that leave. `kill` is called in the middle. */
async function round(kill?: () => void): Promise<void> {
  let next = 0;
  const small = clients(async () => {
    for (let n = next++; n < 5_000; n = next++) {
      if (n === 2_500) kill?.();
      if (n % 100 === 0) await leave(Buffer.from('never mind'));
      await checksum(Buffer.from(`request ${n}`), kill !== undefined);
    }
  });
  await Promise.all([small, upload(), checksum(large, kill !== undefined), leave(large)]);
}

const executors = (): number[] =>
  processesWith(lab.mark).flatMap(({ pid, command }) => (command.includes('executor/main') ? pid : []));
const areArchived = (): boolean => accepted.every((id) => existsSync(join(copies, `uploads/archive/${id}.gz`)));

async function whenNoObjectIsLeft(): Promise<void> {
  const dir = join(lab.temporary, readdirSync(lab.temporary).find((name) => name.startsWith('muster-local-')) ?? '');
  const { nodes } = JSON.parse(readFileSync(join(dir, 'cluster.json'), 'utf8')) as { nodes: string[] };
  await using observer = operate({ nodes, secret: readFileSync(join(dir, 'secret'), 'utf8') });
  const counts = async (): Promise<string> =>
    (await observer.objects()).answers.map(({ value }) => value.objects).join();
  await until('the node has no object', async () => (await counts()) === '0', 60_000);
}

async function usageOf(pid: number) {
  await until('all uploads are archived', areArchived, 120_000);
  await whenNoObjectIsLeft();
  writeFileSync(probe + pid, '');
  process.kill(pid, 'SIGWINCH');
  const told = await until('it tells its memory', () => readFileSync(probe + pid, 'utf8') || undefined);
  const { heapUsed, arrayBuffers } = JSON.parse(told) as NodeJS.MemoryUsage;
  return { heapMb: heapUsed / 1e6, buffersMb: arrayBuffers / 1e6, files: readdirSync(`/proc/${pid}/fd`).length };
}

it('The example uploads stays flat over 50,000 requests, outlives its executors, and fails no request at SIGTERM', async () => {
  expect(compile('uploads')).toBe('');
  const service = await startService();
  await round();
  await round(() => executors().forEach((pid) => process.kill(pid, 'SIGKILL')));
  // The warm-up includes the crash, which loads and compiles code once.
  for (let n = 0; n < 3; n += 1) await round();
  const warm = await usageOf(service.pid);
  for (let n = 0; n < 5; n += 1) await round();
  const late = await usageOf(service.pid);
  console.log({ answered, warm, late });

  // Each client goes on until the port is closed. Any other failure counts.
  const before = answered;
  const untilRefused = clients(async () => {
    try {
      for (;;) await checksum(Buffer.from('last'));
    } catch (error) {
      assert.equal((error as NodeJS.ErrnoException).code, 'ECONNREFUSED', error as Error);
    }
  });
  const inFlight = Promise.all([untilRefused, upload(), checksum(large)]);
  await until('all are connected', () => answered > before + 50);
  service.signal('SIGTERM');
  await inFlight;
  expect(await service.ended).toMatchObject({ code: 0 });

  const next = await startService();
  await round();
  await until('no accepted upload is lost', areArchived, 120_000);
  next.signal('SIGTERM');
  expect([await next.ended, executors()]).toMatchObject([{ code: 0 }, []]);

  // That is 80 bytes for each request.
  expect(late.heapMb).toBeLessThan(warm.heapMb + 2);
  // Pools of buffers vary, but by less than an upload.
  expect(late.buffersMb).toBeLessThan(warm.buffersMb + 10);
  // It has the pipes of executors that come and go.
  expect(late.files).toBeLessThan(warm.files + 24);
}, 900_000);
