import { createServer } from 'node:http';
import { type ClusterError, connect } from 'muster';
import type * as jobs from './jobs.js';

const { PORT = '8080' } = process.env;
const cluster = await connect<typeof jobs>(); // reads MUSTER_NODES and MUSTER_SECRET_FILE

/** `POST /home` counts a visit of that page, `GET /home` reads its counter. */
const server = createServer(async (req, res) => {
  const visits = cluster.actors.counter(req.url ?? '/');
  try {
    const { count, node } = await (req.method === 'POST' ? visits.add(1) : visits.read());
    res.end(`${count} on node ${node}\n`);
  } catch (error) {
    const { message, retryable } = error as ClusterError;
    res.writeHead(retryable ? 503 : 500).end(`${message}\n`);
  }
});
server.listen(Number(PORT), '127.0.0.1', () => console.log(`http://127.0.0.1:${PORT}/home`));

for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => void cluster.shutdown({ server }));
