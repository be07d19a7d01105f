import { randomUUID } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import fastify, { type FastifyError } from 'fastify';
import { Cluster, connect } from 'muster';
import { fromRequest, sendNdjson } from 'muster/http';
import type { JobInfo } from 'muster/queue';
import type * as jobs from './jobs.js';

const app = fastify({ bodyLimit: 32 * 2 ** 20, logger: { level: 'warn', stream: process.stderr } });

// NODES lists the nodes of your machines. Without it, the jobs run beside this service, and the queue is kept in .muster/state.
const { NODES, SECRET = 'secret', PORT = '8080' } = process.env;
const cluster = NODES
  ? await connect<typeof jobs>({ nodes: NODES.split(','), secretFile: SECRET })
  : await Cluster.start<typeof jobs>(new URL('jobs.js', import.meta.url), { logger: app.log });
const queue = cluster.queue('uploads');
await mkdir('incoming', { recursive: true });

// Every body is a file, whatever its type.
app.removeAllContentTypeParsers();
app.addContentTypeParser('*', { parseAs: 'buffer' }, (_request, body, done) => done(null, body));

type Upload = { Body: Buffer | undefined; Querystring: { customer?: string } };
type ById = { Params: { id: string } };

app.post<Upload>('/uploads', async ({ body = '', query }, reply) => {
  const path = `incoming/${randomUUID()}`;
  await writeFile(path, body, { flush: true });
  // When this resolves, the job is in the queue's log. Only then does the client hear 202.
  const { id } = await queue.jobs.archive.add({ path }, { key: query.customer || undefined });
  return reply.code(202).header('Location', `/uploads/${id}`).send({ id });
});

app.get('/uploads', () => queue.stats());

app.get<ById>('/uploads/:id', async ({ params }, reply) => {
  const job = await queue.get(params.id);
  return job ? shown(job) : reply.code(404).send({ error: 'There is no such upload.' });
});

app.get<ById>('/uploads/:id/progress', (request, reply) =>
  sendNdjson(reply, changes(request.params.id, fromRequest(request))),
);

app.delete<ById>('/uploads/:id', async ({ params }) => ({ isCancelled: await queue.cancel(params.id) }));

// A client that disconnects stops this job.
app.post<Upload>('/checksum', (request) =>
  cluster.jobs.checksum(request.body ?? Buffer.alloc(0), { signal: fromRequest(request) }),
);

function shown({ state, progress, attempts, result }: JobInfo) {
  return { state, progress, errors: attempts.flatMap(({ error }) => error?.message ?? []), result };
}

async function* changes(id: string, signal: AbortSignal) {
  for await (const job of queue.watch(id, { signal })) yield shown(job);
}

const statuses: Record<string, number> = { not_found: 404, bad_options: 400, cancelled: 499 };
app.setErrorHandler<FastifyError & { retryable?: boolean }>((error, request, reply) => {
  const status = error.statusCode ?? statuses[error.code] ?? (error.retryable ? 503 : 500); // 503: the queue is full, or a node is down
  if (status >= 500) request.log.error(error);
  return reply.code(status).send({ error: error.message });
});

console.log(`${await app.listen({ host: '127.0.0.1', port: Number(PORT) })}/uploads`);

for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => void cluster.shutdown({ server: app.server }));
