import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { systemClock } from '@muster/base';
import * as transport from '@nats-io/transport-node';
import { expect, it, onTestFinished } from 'vitest';
import { NatsConnection } from './connection.ts';
import { dial } from './dial.ts';

it('fails at once, without an uncaught error, when a server with TLS resets behind its greeting', async () => {
  let connections = 0;
  const server = createServer((socket) => {
    socket.on('error', () => {}).write('INFO {"tls_required":true}\r\n');
    // The first one only looks who greets. The second has read the greeting after two turns.
    if ((connections += 1) > 1) setImmediate(() => setImmediate(() => socket.resetAndDestroy()));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const servers = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const tls = { caFile: import.meta.filename };
  await expect(dial({ servers, tls, transport, clock: systemClock, timeout: 10_000 })).rejects.toThrow(
    /ECONNRESET|EPIPE|disconnected/,
  );
});

it("names an account's limit of connections as a cause when a login is cut off", async () => {
  const server = createServer((socket) => socket.on('error', () => {}).end('INFO {}\r\n')).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const servers = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const connect = (): Promise<never> => Promise.reject(Object.assign(new Error('write EPIPE'), { code: 'EPIPE' }));
  const options = { servers, transport: { ...transport, connect }, clock: systemClock, timeout: 10_000 };
  await expect(dial(options)).rejects.toThrow('limit of connections');
});

it('refuses a server without headers for JetStream, and takes it for broadcasts', async () => {
  const server = createServer((socket) => {
    socket.on('error', () => {}).write('INFO {"version":"2.9.10","headers":false,"max_payload":1024}\r\n');
    socket.on('data', (said) => said.includes('PING') && socket.write('PONG\r\n'));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const servers = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const use = async (needsJetStream: boolean): Promise<void> =>
    (await NatsConnection.open('test', { servers }, needsJetStream)).close();
  await expect(use(true)).rejects.toThrow('no_header_support');
  await use(false);
});
