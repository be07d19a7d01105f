import { expect, it } from 'vitest';
import { createClient, loadClient } from './client.ts';

it('Clients of different Redis servers share one class, which takes long to build, and keep their own settings', async () => {
  const library = await loadClient('test');
  const urls = ['redis://127.0.0.1:1', 'redis://127.0.0.1:2'];
  const clients = urls.map((url) => createClient(library, { url }));
  expect(new Set(clients.map((client) => client.constructor)).size).toBe(1);
  expect(clients.map(({ options }) => options.url)).toEqual(urls);
});
