import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { systemClock } from '@muster/base';
import { expect, it, vi } from 'vitest';
import { LoginGuard } from './login-guard.ts';
import { Logins } from './logins.ts';

it('A login that is busy says so, and not that the password is wrong', async () => {
  const logins = new Logins(`ann observer ${'a'.repeat(22)} ${'a'.repeat(43)}`);
  vi.spyOn(logins, 'check').mockResolvedValue('busy');
  const gate = new LoginGuard(logins, systemClock, false);
  const server = createServer((request, response) => void gate.answer(request, response)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const answer = await fetch(`http://127.0.0.1:${port}/login`, { method: 'POST', body: 'name=ann&password=right' });
  const page = await answer.text();
  server.close().closeAllConnections();
  expect([answer.status, answer.headers.get('retry-after')]).toEqual([503, '3']);
  expect(page).toContain('The login is busy');
});
