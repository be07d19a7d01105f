import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { Cluster } from 'muster';
import { sendSse } from 'muster/http';

const { PORT = '8080', DATABASE_URL } = process.env;
const page = readFileSync(new URL('page.html', import.meta.url));
const cluster = await Cluster.start(new URL('jobs.js', import.meta.url), { database: DATABASE_URL });
const { room } = cluster.actors;

/** The path names the room. A browser gets the page there, follows the room, and posts its lines. */
async function answer(req, res) {
  if (req.headers.accept === 'text/event-stream') return sendSse(res, await room.subscribe(req.url));
  if (req.method !== 'POST') return res.setHeader('content-type', 'text/html').end(page);
  if (!(req.headers['content-length'] <= 2_000)) return res.writeHead(413).end();
  await room(req.url).say(await text(req));
  res.writeHead(204).end();
}

const server = createServer((req, res) =>
  answer(req, res).catch((error) => {
    if (error.code !== 'closed') console.error(error.message);
    if (!res.headersSent) res.writeHead(503).end();
  }),
);
server.listen(Number(PORT), '127.0.0.1', () => console.log(`http://127.0.0.1:${PORT}/lobby`));

for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => void cluster.shutdown({ server }));
