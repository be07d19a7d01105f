import { rebalance, type ShardMap } from '@muster/coordinator';
import { type Cluster } from 'muster';
import { copyFileSync } from 'node:fs';
import { muster } from '../command.ts';
import { jobsFile, type Reader } from './scene.ts';

/** Page tokens and bookmarks, by their names. */
type Pages = Readonly<Record<string, never>>;

/** The map that two nodes have stored in a move, and page tokens from before it. */
export const shards: Reader = async (scene, note) => {
  const {
    shards: before,
    pages,
    uniquePages = {},
  } = scene.json<{ shards: ShardMap; pages: Pages; uniquePages?: Pages }>('service.json');
  await scene.withNodes(['a', 'b'], { folder: '' }, async (addresses) => {
    note('shards: a service with the old map', await scene.withService(addresses, { shards: before }, contentsOf));
    await scene.withService(addresses, { shards: before }, async (cluster) => {
      const map = await cluster.followShards();
      note('shards: stored map', [map.version, map.shards.map(({ id, nodes, range }) => [id, nodes, range])]);
      const textsOf = async (job: string, options: { by: string[]; unique?: true; startAfter: never }) =>
        (await cluster.merge<Record<string, unknown>>(job, undefined, options).toArray()).map(({ text }) => text);
      for (const [what, startAfter] of Object.entries(pages))
        note(what, await textsOf('events', { by: ['at', 'id', 'text'], startAfter }));
      for (const [what, startAfter] of Object.entries(uniquePages))
        note(what, await textsOf('posts', { by: ['at', 'id'], unique: true, startAfter }));
      const { copied, dropped } = await cluster.moveShards(rebalance(map, ['b']), {
        export: 'give',
        import: 'take',
        drop: 'drop',
      });
      note('shards: next move', [copied, dropped, await contentsOf(cluster)]);
    });
  });
};

/** A file with two secrets, and a page token and a role key of each. */
export const secrets: Reader = async (scene, note) => {
  copyFileSync(scene.path('secret'), scene.lab.secretFile);
  const services = {
    'both secrets': { secret: undefined as never, secretFile: scene.lab.secretFile },
    'the old secret': { secret: 'the old secret,\nwhich has two lines' },
    'the new secret': { secret: 'the new secret, which is no secret either' },
  };
  await scene.withNodes(['a'], { jobs: jobsFile('data') }, async (addresses) => {
    for (const [name, startAfter] of Object.entries(scene.json<Pages>('tokens.json'))) {
      const page = async (cluster: Cluster): Promise<number[]> =>
        (await cluster.merge<{ n: number }>('sorted', { below: 6 }, { by: 'n', startAfter }).toArray()).map(
          ({ n }) => n,
        );
      for (const [has, options] of Object.entries(services)) {
        const rest = await scene.withService(addresses, options, page).catch(({ code }: { code: string }) => code);
        note(`secrets: ${name} page token, in a service with ${has}`, rest);
      }
      const { ending } = await muster('nodes', '--nodes', addresses.join(), '--role-key', scene.path(`${name}.key`));
      note(`secrets: ${name} role key is admitted`, ending?.code === 0);
    }
  });
};

async function contentsOf(cluster: Cluster): Promise<string[]> {
  return (await cluster.all('content')).map(({ value }) => String(value)).sort();
}
