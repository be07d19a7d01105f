import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { Cluster, connect } from 'muster';
import { fromRequest, sendNdjson } from 'muster/http';

// NODES lists the nodes of your machines. Without it, one node starts here and keeps the queue in the folder "data".
const { NODES, SECRET = 'secret', PORT = '8080' } = process.env;
const cluster = NODES
  ? await connect({ nodes: NODES.split(','), secret: readFileSync(SECRET, 'utf8') })
  : await Cluster.local({ jobs: new URL('jobs.js', import.meta.url), nodes: 1, dataDir: 'data' });
const queue = cluster.queue('uploads');
const maxBytes = 1_000_000;

const json = (res, status, body) =>
  res.writeHead(status, { 'Content-Type': 'application/json' }).end(`${JSON.stringify(body)}\n`);

async function accept(req, res, customer) {
  const chunks = [];
  let size = 0;
  for await (const chunk of req) if ((size += chunk.length) <= maxBytes) chunks.push(chunk);
  if (size > maxBytes) return json(res, 413, { error: `An upload has at most ${maxBytes} bytes.` });
  // When this resolves, the job and its bytes are in the queue's log. Only then does the client hear 202.
  const { id } = await queue.jobs.archive.add({ bytes: Buffer.concat(chunks) }, { key: customer });
  json(res.setHeader('Location', `/uploads/${id}`), 202, { id });
}

function shown({ state, progress, attempts, result }) {
  return { state, progress, errors: attempts.flatMap(({ error }) => error?.message ?? []), result };
}

async function* changes(id, signal) {
  for await (const job of queue.watch(id, { signal })) yield shown(job);
}

async function answer(req, res) {
  const { pathname, searchParams } = new URL(req.url, 'http://localhost');
  const [, id, part = ''] = /^\/uploads\/([^/]+)(\/progress)?$/.exec(pathname) ?? [];
  switch (`${req.method} ${id === undefined ? pathname : `/uploads/ID${part}`}`) {
    case 'POST /uploads':
      return accept(req, res, searchParams.get('customer') || undefined);
    case 'GET /uploads':
      return json(res, 200, await queue.stats());
    case 'GET /uploads/ID': {
      const job = await queue.get(id);
      return job ? json(res, 200, shown(job)) : json(res, 404, { error: 'There is no such upload.' });
    }
    case 'GET /uploads/ID/progress':
      return sendNdjson(res, changes(id, fromRequest(req)));
    case 'DELETE /uploads/ID':
      return json(res, 200, { isCancelled: await queue.cancel(id) });
    default:
      return json(res, 404, { error: 'Try POST /uploads.' });
  }
}

const statuses = { not_found: 404, bad_options: 400 };
const server = createServer((req, res) =>
  answer(req, res).catch((error) => {
    const status = statuses[error.code] ?? (error.retryable ? 503 : 500); // 503: the queue is full, or away
    if (status >= 500) console.error(error.message);
    if (!res.headersSent) json(res, status, { error: error.message });
  }),
);
server.listen(Number(PORT), '127.0.0.1', () => console.log(`http://127.0.0.1:${PORT}/uploads`));

for (const signal of ['SIGTERM', 'SIGINT'])
  process.once(signal, async () => {
    server.close();
    await cluster.close();
  });
