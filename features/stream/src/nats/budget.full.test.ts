import { closing } from '@muster/rigs/cleanup';
import { describe, expect, it } from 'vitest';
import { manage, natsServer } from '@muster/rigs/nats-servers';
import { lacks } from '@muster/rigs/servers';
import { Nats } from './connection.ts';
import { TopicLayout } from './topic-layout.ts';

describe.skipIf(lacks('nats-server'))('The stream of producers with a budget', { timeout: 60_000 }, () => {
  async function open(url: string, storage: 'file' | 'memory' = 'file') {
    const warnings: string[] = [];
    const nats = await closing(Nats.open({ servers: [url], report: (text) => void warnings.push(text) }, true));
    const layout = new TopicLayout(nats, { budget: 3_000, storage });
    await layout.haveProducers();
    return { nats, layout, warnings };
  }

  it.each(['file', 'memory'] as const)('keeps all records that it has taken or replaced (%s)', async (storage) => {
    const { url } = await natsServer();
    const first = await open(url, storage);
    // The second one is as the commands for operators make it.
    const writers = [first.layout, new TopicLayout(first.nats, {})];
    const [{ layout }, kept] = [first, new Set<string>()];
    for (let round = 0; round < 20; round += 1) {
      const writes = Array.from({ length: 12 }, async (_, n) => {
        const [name, data] = ['p'.repeat(1 + 20 * n), 'é'.repeat((round * 37 + n * 53) % 200)];
        await writers[n % 2]?.record('t', name, data).then(
          () => kept.add(name),
          (error: unknown) => expect(error).toMatchObject({ code: 'overloaded' }),
        );
      });
      await Promise.all(writes);
      expect(new Set(await layout.records('t', '*'))).toEqual(kept);
      const [gone = ''] = kept;
      await layout.forget('t', gone);
      kept.delete(gone);
    }
    expect((await open(url, storage)).warnings).toEqual([]);
  });

  it('warns of a name that is too long to protect, and of streams whose limit has changed', async () => {
    const server = await natsServer();
    const { layout, warnings } = await open(server.url);
    await layout.record('t', 'p'.repeat(300));
    expect(warnings).toEqual([expect.stringContaining('subjects above 256 bytes')]);
    await layout.publish(
      't',
      [{ bytes: new Uint8Array(9), number: 1, hasObject: false }],
      'p',
      await layout.haveTopic('t'),
    );
    await manage([server], async ({ streams }) => {
      for (const name of ['muster-producers', 'muster-events-t']) await streams.update(name, { max_bytes: 5_000 });
    });
    const later = await open(server.url);
    await later.layout.haveTopic('t');
    expect(later.warnings).toEqual([
      expect.stringContaining('muster-producers has messages from'),
      expect.stringContaining('muster-events-t has messages from'),
    ]);
  });
});
