import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer, json, text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { requestOf } from './serve-node.ts';

it.each<[string, (request: IncomingMessage) => unknown]>([
  ['nothing', () => undefined],
  ['an empty object, without reading', () => ({})],
  ['the parsed JSON', json],
  ['the text', text],
  ['the bytes', buffer],
])('The body of a request arrives if a parser of the service has left %s', async (_, parse) => {
  const server = createServer(async (request, response) => {
    const parsed = Object.assign(request, { body: await parse(request) });
    response.end(await requestOf(parsed, response).body());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const body = '{"level":"info"}';
  const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, { method: 'POST', body });
  expect(await response.text()).toBe(body);
});
