import { createServer } from 'node:http';
import { Cluster, ClusterError, connect } from 'muster';
import { fromRequest, sendNdjson } from 'muster/http';

// NODES lists the nodes of your machines. Without it, two nodes start here and search the samples.
const { NODES, SECRET = 'secret', PORT = '8080' } = process.env;
const cluster = NODES
  ? await connect({ nodes: NODES.split(','), secretFile: SECRET })
  : await Cluster.local({ jobs: new URL('jobs.js', import.meta.url), nodes: 2 });

const server = createServer(async (req, res) => {
  const { pathname, searchParams } = new URL(req.url, 'http://localhost');
  if (pathname !== '/search') return res.writeHead(404).end('Try /search?q=error\n');
  const query = { text: searchParams.get('q') ?? '', since: searchParams.get('since') ?? '' };
  try {
    // Every node searches its own files. The rows of all nodes arrive here in one order.
    const rows = cluster.jobs.search.scatter(query, {
      over: 'nodes',
      merge: { by: 'time' },
      limit: Number(searchParams.get('limit') ?? 100),
      timeout: 10_000,
      signal: fromRequest(req), // a client that disconnects stops the search on every node
    });
    await sendNdjson(res, rows);
  } catch (error) {
    console.error(error.message);
    const status = error instanceof ClusterError && error.retryable ? 503 : 500;
    if (!res.headersSent) res.writeHead(status).end(`${error.message}\n`);
  }
});
server.listen(Number(PORT), '127.0.0.1', () => console.log(`http://127.0.0.1:${PORT}/search?q=error`));

for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => void cluster.shutdown({ server }));
