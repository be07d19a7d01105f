import type { Cluster } from 'muster';
import { cpSync } from 'node:fs';
import { until } from '../wait.ts';
import { under, type Note, type Reader } from './scene.ts';
import { short } from './values.ts';

const forms = ['replayed', 'shortened'];

/** The `version` of the kinds, and the number of the last message that receivers take. */
const stage = (version: number, upTo: number): NodeJS.ProcessEnv => ({ STAGE: JSON.stringify({ version, upTo }) });

/** One-way messages of which some are delivered, kinds with a `version`, and snapshots: on two disks, on Redis and in exports. */
export const messages: Reader = async (scene, note) => {
  const logsIn = async (folder: string): Promise<string> =>
    scene.config({ kind: 'redis', url: await scene.redis(folder) });
  const flagsFor = (logs: string): string[] => ['--logs', logs, '--snapshots-in-logs'];
  // On a copy: after one more failed delivery, the next would wait for minutes.
  cpSync(scene.path('redis'), scene.path('copy'), { recursive: true });
  await scene.withCluster(
    ['redis'],
    { folder: 'older', env: stage(1, 2), args: flagsFor(await logsIn('copy')) },
    async (cluster) => {
      for (const kind of ['replayedLedger', 'shortenedLedger', 'basket']) {
        const reading = cluster.actor(kind, 'ada').call('read');
        note(`older code refuses ${kind}`, await reading.catch(({ code }: { code: string }) => code));
      }
    },
  );
  const env = stage(3, 6);
  await scene.withCluster(['a', 'b'], { env }, (cluster) => read(cluster, under('disks', note)));
  await scene.withCluster(['redis'], { env, args: flagsFor(await logsIn('redis')) }, (cluster) =>
    read(cluster, under('redis', note)),
  );
  // The senders of one export know of no delivery, and the receivers of the other have two messages.
  const imported = await logsIn('empty');
  await scene.import('senders.jsonl', imported);
  await scene.import(
    'all.jsonl',
    imported,
    ...forms.flatMap((form) => [`${form}Receiver`, `${form}Ledger`]),
    '.snapshot',
  );
  await scene.withCluster(['imported'], { env, args: flagsFor(imported) }, (cluster) =>
    read(cluster, under('export', note)),
  );
};

async function read(cluster: Cluster, note: Note): Promise<void> {
  const listOf = async (kind: string, key: string) => (await cluster.actor(kind, key).call('read')) as unknown[][];
  for (const form of forms) {
    const to = { kind: `${form}Receiver`, key: 'bob' };
    await cluster.actor(`${form}Sender`, 'ada').call('post', { to, n: 6 });
    await until('the new message arrives', async () => (await listOf(to.kind, to.key)).some(([n]) => n === 6), 60_000);
    note(`messages, ${form}`, [await listOf(`${form}Sender`, 'ada'), await listOf(to.kind, to.key)]);
    note(`versions, ${form}`, await listOf(`${form}Ledger`, 'ada'));
  }
  for (const key of ['old', 'large', 'ada', 'bob', 'cleo', 'dan', 'eve', 'finn'])
    note(`snapshot ${key}`, (await listOf('basket', key)).map(short));
}
