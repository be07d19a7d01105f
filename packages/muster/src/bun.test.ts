import { afterEach, expect, it } from 'vitest';
import { Cluster, connect, operate, startNode } from './index.ts';

afterEach(() => void delete process.versions['bun']);

it.each<[string, (options: never) => unknown]>([
  ['connect', connect],
  ['operate', operate],
  ['Cluster.local', Cluster.local],
  ['startNode', startNode],
])('%s says under Bun that it needs Node', async (_name, start) => {
  process.versions['bun'] = '1.5.0';
  await expect(async () => start({} as never)).rejects.toThrow('Muster needs Node, and this is Bun 1.5.0.');
});
