import { rebalance } from '@muster/coordinator';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

const fixture = (name: string): string => fileURLToPath(new URL(`../fixtures/${name}`, import.meta.url));
const fileAt = (node: string): string => join(lab.dir, `data-${node}`, '0.bin');
const jobs = fixture('moved-jobs.mjs');
const shards = [{ id: 0, nodes: ['a'] }];

describe('A shard that is larger than a message', () => {
  it(
    'moves although its mover is killed, and its old node refuses an old map after a restart',
    { tags: 'long' },
    async () => {
      const [a, b] = await Promise.all([lab.node('a', { jobs }), lab.node('b', { jobs })]);
      const data = randomBytes(20 * 2 ** 20);
      writeFileSync(fileAt('a'), data);
      const addresses = [a.address, b.address];
      const env = { ...lab.env, OPTIONS: JSON.stringify(lab.options(addresses, { shards })) };
      const mover = spawn(process.execPath, [fixture('mover.mjs')], { env, stdio: 'inherit' });
      expect(await once(mover, 'exit')).toEqual([null, 'SIGKILL']);
      expect(statSync(fileAt('b')).size).toBeLessThan(data.length);

      const cluster = await lab.cluster(addresses, { shards });
      const sizes = new Set<Promise<unknown>>();
      const result = await cluster.moveShards(rebalance(await cluster.followShards(), ['b']), {
        export: 'exportShard',
        import: 'importShard',
        drop: 'dropShard',
        onProgress: ({ step }) => step !== 'wait' && sizes.add(cluster.call('size', undefined, { shard: 0 })),
      });
      expect(new Set(await Promise.all(sizes))).toEqual(new Set([data.length]));
      expect(result).toEqual({ copied: 1, dropped: 1, left: [] });
      expect([existsSync(fileAt('a')), readFileSync(fileAt('b')).equals(data)]).toEqual([false, true]);

      a.signal('SIGTERM');
      await a.gone('the end of node a', 30_000);
      const again = await lab.node('a', { jobs });
      const stale = await lab.cluster([again.address, b.address], { shards });
      expect(await stale.all('size')).toEqual([{ shard: 0, node: 'b', value: data.length }]);
    },
  );
});

describe('A move', () => {
  it.each(['source', 'target'])('goes on after its %s has stood still for longer than its lease', async (role) => {
    const names = [`${role}-old`, `${role}-new`] as const;
    const nodes = await lab.nodes(names, { jobs, set: { lease: 2_000 } });
    const data = randomBytes(12 * 2 ** 20);
    writeFileSync(fileAt(names[0]), data);
    const cluster = await lab.cluster(
      nodes.map(({ address }) => address),
      { shards: [{ id: 0, nodes: [names[0]] }] },
    );
    const at = role === 'source' ? 0 : 1;
    let stall: Promise<void> | undefined;
    async function standStill(): Promise<void> {
      nodes[at]?.signal('SIGSTOP');
      const isLost = (): boolean =>
        cluster.nodes().some(({ name, state }) => name === names[at] && state !== 'up' && state !== 'suspect');
      await until('the session has ended', isLost, 60_000).finally(() => nodes[at]?.signal('SIGCONT'));
    }
    const result = await cluster.moveShards(rebalance(await cluster.followShards(), [names[1]]), {
      export: 'exportShard',
      import: 'importShard',
      check: 'size',
      drop: 'dropShard',
      onProgress: ({ rows = 0 }) => rows > 0 && (stall ??= standStill()),
    });
    await stall;
    expect(result).toEqual({ copied: 1, dropped: 1, left: [] });
    expect([existsSync(fileAt(names[0])), readFileSync(fileAt(names[1])).equals(data)]).toEqual([false, true]);
  });
});
