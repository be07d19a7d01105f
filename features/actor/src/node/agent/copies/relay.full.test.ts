import type { Clock } from '@muster/base';
import { systemClock } from '@muster/base';
import { lacksPgBouncer, sql, startPgBouncer, startPostgres } from '@muster/rigs/postgres';
import type { TestServer } from '@muster/rigs/servers';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Relay } from './relay.ts';

const patience = { timeout: 30_000, interval: 10 };
const listening = `select pid from pg_stat_activity where query like '%listen "relay%' and pid <> pg_backend_pid()`;
let schemas = 0;

/** A relay for which no time passes: its timers fire when the test says so. */
function relayAt(url: string, schema: string, address: string) {
  const timers = new Set<{ readonly ms: number; readonly fire: () => void }>();
  const after: Clock['after'] = (ms, fire) => {
    const timer = { ms, fire };
    timers.add(timer);
    return { cancel: () => void timers.delete(timer) };
  };
  const clock: Clock = { now: () => 0, after, soon: (run) => systemClock.soon(run) };
  const [ids, failed] = [[] as number[], (): void => undefined];
  const causes: string[] = [];
  const stuck = (error: unknown): void => void causes.push(String(error));
  const relay = new Relay({
    database: { url, schema },
    address,
    clock,
    received: ({ id }) => ids.push(id),
    failed,
    stuck,
  });
  onTestFinished(() => relay.close());
  const pauses = (): number[] => [...timers].map(({ ms }) => ms).sort((a, b) => a - b);
  return {
    ids,
    causes,
    pauses,
    send: (to: string, id: number) => relay.send({ to, head: { is: 'reply', id } }),
    /** Waits until it only looks once a second, beside its next probe. */
    async isQuiet() {
      await expect.poll(pauses, patience).toEqual([1_000, 4_000]);
    },
    fireUpTo: (ms: number) => [...timers].forEach((timer) => timer.ms <= ms && timers.delete(timer) && timer.fire()),
  };
}

describe.skipIf(lacksPgBouncer())('The relay', () => {
  let server: TestServer;
  beforeAll(async () => void (server = await startPostgres(['fsync=off'])));
  afterAll(() => server.stop());

  async function pair() {
    const schema = `s${(schemas += 1)}`;
    const a = relayAt(server.url, schema, 'a');
    await a.isQuiet();
    const b = relayAt(server.url, schema, 'b');
    await b.isQuiet();
    return { a, b, schema };
  }

  it('carries messages in both directions although no timer fires, and then rests', async () => {
    const { a, b } = await pair();
    a.send('b', 1);
    await expect.poll(() => b.ids, patience).toEqual([1]);
    b.send('a', 2);
    await expect.poll(() => a.ids, patience).toEqual([2]);
    await Promise.all([a.isQuiet(), b.isQuiet()]);
  });

  it('polls while its listening connection is lost, and listens again', async () => {
    const { a, b } = await pair();
    await sql(server, `select pg_terminate_backend(pid) from (${listening}) as all_of_them`);
    await expect.poll(b.pauses, patience).toEqual([250, 250]);
    a.send('b', 1);
    await expect.poll(() => (b.fireUpTo(250), b.ids), patience).toEqual([1]);
    await expect.poll(() => (b.fireUpTo(500), b.pauses()), patience).toEqual([1_000, 4_000]);
    a.send('b', 2);
    await expect.poll(() => b.ids, patience).toEqual([1, 2]);
  });

  it('finds a message of release 0.4, which notifies nobody, and polls for the next ones', async () => {
    const { a, schema } = await pair();
    const message = `1, 'a', '{"is":"reply","id":7}', ''`;
    await sql(server, `insert into ${schema}.relay (version, recipient, head, body) values (${message})`);
    a.fireUpTo(1_000);
    await expect.poll(() => [a.ids, a.pauses()], patience).toEqual([[7], [2, 4_000]]);
  });

  it('needs no sequence, which a standby that was promoted may have lost', async () => {
    const { a, b, schema } = await pair();
    await sql(server, `alter table ${schema}.relay alter n set maxvalue 2; select setval('${schema}.relay_n_seq', 2)`);
    for (const id of [1, 2, 3]) a.send('b', id);
    await expect.poll(() => b.ids, patience).toEqual([1, 2, 3]);
  });

  it('says once why it does not work, and again after it has worked', async () => {
    const { a, b, schema } = await pair();
    const rename = (from: string, to: string) => sql(server, `alter table ${schema}.relay rename ${from} to ${to}`);
    for (const count of [1, 2]) {
      await rename('body', 'other');
      for (let look = 0; look < 3; look += 1) {
        a.fireUpTo(1_000);
        await expect.poll(a.pauses, patience).toContain(500);
      }
      expect(a.causes).toEqual(Array(count).fill(expect.stringContaining('column "body" does not exist')));
      await rename('other', 'body');
      a.send('b', count);
      await expect.poll(() => b.ids.length, patience).toBe(count);
    }
  });

  it('polls for the answer of a copy that has never notified it', async () => {
    const { a } = await pair();
    a.send('older', 1);
    await expect.poll(a.pauses, patience).toEqual([2, 4_000]);
  });

  it('polls behind PgBouncer, and leaves no LISTEN in the sessions of its pool', async () => {
    const bouncer = await startPgBouncer(server, ['default_pool_size=1', 'server_reset_query_always=0']);
    onTestFinished(() => bouncer.stop());
    const [a, b] = [relayAt(bouncer.url, 'pooled', 'a'), relayAt(bouncer.url, 'pooled', 'b')];
    a.send('b', 1);
    await expect.poll(() => (b.fireUpTo(250), b.ids), patience).toEqual([1]);
    await expect.poll(b.pauses, patience).toEqual([2]);
    expect(await sql(bouncer, 'select pg_listening_channels()')).toEqual([]);
  });
});
