import { afterEach, expect, it, vi } from 'vitest';
import { Cluster, connect, operate, startNode } from './index.ts';

afterEach(() => {
  delete process.versions['bun'];
  vi.unstubAllGlobals();
});

it.each<[string, (options: never) => unknown]>([
  ['connect', connect],
  ['operate', operate],
  ['Cluster.local', Cluster.local],
  ['startNode', startNode],
])('%s says under Bun that it needs Node', async (_name, start) => {
  process.versions['bun'] = '1.5.0';
  await expect(async () => start({} as never)).rejects.toThrow('Muster needs Node, and this is Bun 1.5.0.');
});

it.each(['Deno/2.9.6', 'Cloudflare-Workers'])(
  'Under %s, only what runs jobs says that it needs Node',
  async (userAgent) => {
    vi.stubGlobal('navigator', { userAgent });
    const node = { id: 'a', jobs: 'jobs.js', secret: 's'.repeat(64), dataDir: 'data', listen: 'ws://127.0.0.1:0' };
    for (const start of [
      () => Cluster.start('jobs.js'),
      () => Cluster.local({ jobs: 'jobs.js' }),
      () => startNode(node),
    ])
      await expect(async () => start()).rejects.toThrow(`Muster needs Node to run jobs, and this is ${userAgent}.`);
    await expect(async () => connect({})).rejects.toThrow(/^(?!Muster needs Node)/);
  },
);
