import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it } from 'vitest';
import { jsonPage, servePages } from './page-server.ts';

it('A probe is answered beside more silent connections than the server keeps', async () => {
  const server = await servePages({ port: 0, option: 'health', answer: () => jsonPage(200, {}) });
  const port = Number(new URL(server.address).port);
  const silent = Array.from({ length: 80 }, () => connect(port, '127.0.0.1').on('error', () => undefined));
  try {
    await Promise.all(silent.map((socket) => once(socket, 'connect')));
    expect((await fetch(`${server.address}/healthz`)).status).toBe(200);
  } finally {
    for (const socket of silent) socket.destroy();
    await server.close();
  }
});
