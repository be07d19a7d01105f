import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { BatchClient } from '@muster/pipeline';
import { lacks, startRedis } from '@muster/rigs/servers';
import { expect, it, onTestFinished } from 'vitest';
import { Lab } from '../harness/lab.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/batch.mjs', import.meta.url));

it.skipIf(lacks('redis-server'))(
  'With a shared log, the status and a waiting stage get the rows that a script has put through another node',
  async () => {
    const [lab, server] = [new Lab({ spares: 0 }), await startRedis()];
    onTestFinished(() => lab.close().finally(() => server.stop()));
    const logs = join(lab.dir, 'logs.json');
    writeFileSync(logs, JSON.stringify({ kind: 'redis', url: server.url }), { mode: 0o600 });
    const openOn = async (id: string): Promise<BatchClient> => {
      const { address } = await lab.node(id, { jobs, args: ['--logs', logs] });
      const catalog = (await lab.cluster([address])).actor('catalog', 'lines');
      return BatchClient.open({ catalog, storage: { kind: 'file', directory: join(lab.dir, 'cells') } });
    };
    await using service = await openOn('a');
    await service.put({ text: ['first'] });
    await using script = await openOn('b');
    await script.put({ text: ['second'] });
    expect((await service.status()).partitions['main']?.rows).toBe(2);

    const got: unknown[] = [];
    const stage = service.stage('count', { reads: ['text'] }, ({ text }) => void got.push(...(text ?? [])));
    stage.catch(() => undefined); // It ends with its client.
    await expect.poll(async () => (await service.status()).partitions['main']?.tasks['count']?.done).toBe(2);
    await script.put({ text: ['third'] });
    await expect.poll(() => got, { timeout: 60_000 }).toEqual(['first', 'second', 'third']);
  },
);
