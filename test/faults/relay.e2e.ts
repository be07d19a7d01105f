import { randomBytes } from 'node:crypto';
import { lacksPostgres, newDatabase, sql } from '@muster/rigs/postgres';
import { Cluster } from 'muster';
import { describe, expect, it, onTestFinished } from 'vitest';
import { patient } from '../harness/lab.ts';
import { lazyServer } from '../harness/postgres-subjects.ts';

const patience = { timeout: 60_000 };
const jobs = new URL('../fixtures/jobs/rooms.mjs', import.meta.url);

/** A trigger counts the bytes of all letters, and swallows the next one that matches the pattern in the table `lose`. */
const watch = `
  create table letters (bytes int);
  create table lose (pattern text);
  create function watch() returns trigger language plpgsql as $$ begin
    delete from lose where convert_from(new.head, 'utf8') ~ pattern;
    if found then return null; end if;
    insert into letters values (length(new.head) + length(new.body));
    return new;
  end $$;
  create trigger watch before insert on muster.relay for each row execute function watch()`;

/** The first copy has the queue and all actors. The other one reaches them through the database. */
async function copies() {
  const database = { url: await newDatabase(await lazyServer()) };
  const said: string[] = [];
  const say = (facts: object, message: string): void => void said.push(`${message} ${JSON.stringify(facts)}`);
  const start = async (work: boolean): Promise<Cluster> => {
    const logger = { info: () => undefined, warn: say, error: say };
    const cluster = await Cluster.start(jobs, { database, work, spares: 0, constants: patient, logger });
    onTestFinished(() => cluster.close());
    await cluster.queue('mails').stats();
    await cluster.actor('room', 'lobby').call('say', 'hello');
    return cluster;
  };
  const owner = await start(true);
  const other = await start(false);
  await sql(database, watch);
  const loseNext = (pattern: string): Promise<unknown> => sql(database, 'insert into lose values ($1)', [pattern]);
  const wasLost = async (): Promise<boolean> => (await sql(database, 'select from lose')).length === 0;
  return { database, owner, other, said, loseNext, wasLost };
}

function subscribeAt(cluster: Cluster): Promise<AsyncIterator<unknown>> {
  return (cluster.actors as Record<string, { subscribe(key: string): never }>)['room']!.subscribe('lobby');
}

describe.skipIf(lacksPostgres())('The relay between copies', { timeout: 180_000 }, () => {
  it(
    'ends each call whose letter or answer the database has lost in silence, and lets no subscriber skip a line',
    { tags: 'long' },
    async () => {
      const { owner, other, loseNext, wasLost } = await copies();
      const [near, far] = [owner.actor('room', 'lobby'), other.actor('room', 'lobby')];

      // The owner has read no such letter, so it is safe to send it again.
      await loseNext('"say":"message"');
      expect([await far.call('say', 'once'), await wasLost()]).toEqual([3, true]);

      await loseNext('"say":"reply"');
      await expect(far.call('say', 'in doubt')).rejects.toMatchObject({ code: 'executor_lost', detail: 'copy' });
      expect(await far.call('say', 'next')).toBe(5);

      await loseNext('"is":"call".*"job":"mails.(?!work)');
      await other.queue('mails').add('send', undefined, { delay: 600_000 });
      expect([(await other.queue('mails').stats()).delayed, await wasLost()]).toEqual([1, true]);

      const lines = await subscribeAt(other);
      await loseNext('"say":"rows"');
      await near.call('say', 'the last line');
      expect([(await lines.next()).value, await wasLost()]).toEqual([{ message: 'the last line' }, true]);
    },
  );

  it('carries a publication once to a copy with 500 subscribers', async () => {
    const { database, owner, other } = await copies();
    const readers = await Promise.all(Array.from({ length: 500 }, () => subscribeAt(other)));
    const line = randomBytes(1_024);
    const heard = Promise.all(readers.map(async (reader) => (await reader.next()).value));
    await sql(database, 'delete from letters');
    await owner.actor('room', 'lobby').call('say', line);
    expect(await heard).toEqual(readers.map(() => ({ message: line })));
    const [letters] = await sql<{ bytes: number }>(database, 'select sum(bytes)::int as bytes from letters');
    // How many letters the rows fill depends on the machine. The line itself is in one.
    expect(letters?.bytes).toBeLessThan(50 * line.length);
  });

  it('logs why it does not work', async () => {
    const { database, said } = await copies();
    await sql(database, 'alter table muster.relay rename body to other');
    await expect.poll(() => said.join(), patience).toMatch(/cannot reach the others through the table relay.*body/);
    await sql(database, 'alter table muster.relay rename other to body');
  });
});
