import { rmSync } from 'node:fs';
import { ClusterError, systemClock, systemEntropy } from '@muster/base';
import { ValueCodec } from '@muster/rexi';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { lacksPgBouncer, sql, startPgBouncer, startPostgres } from '@muster/rigs/postgres';
import { newFolder, type TestServer } from '@muster/rigs/servers';
import type { QueueOptions } from '../actor/declaration.ts';
import type { ActorContext } from '../actor/activation.ts';
import { queue } from '../actor/queue.ts';
import type { Queue } from '../client/queue.ts';
import { Queues } from '../client/queues.ts';
import type { Fact } from '../state/facts.ts';
import { prepareInbox } from './prepare.ts';

const codec = new ValueCodec();

interface Kind {
  init(key: string, ctx: ActorContext): { readonly activation: unknown };
  apply(state: unknown, facts: readonly Fact[]): void;
  terminate(state: unknown): Promise<void>;
  readonly handlers: Readonly<Record<string, (state: unknown, message: unknown, ctx: object) => Promise<unknown>>>;
}

/** The actor of a queue and its handle, in this process. What was recorded is in the log only after `saved`. */
class Rig {
  readonly queue: Queue;
  readonly log: Fact[] = [];
  readonly warn = vi.fn<ActorContext['warn']>();
  /** Called before facts reach the log, and after. */
  hooks: Partial<Record<'before' | 'after' | 'record', () => unknown>> = {};
  #activation: { kind: Kind; state: unknown; ending: AbortController } | undefined;
  readonly #inbox: { readonly url: string; readonly schema: string };

  constructor(inbox: { readonly url: string; readonly schema: string }) {
    this.#inbox = inbox;
    const call = async (handler: string, message: unknown): Promise<unknown> => {
      if (this.#activation === undefined) throw new ClusterError('down', 'No node runs.');
      return this.#activation.kind.handlers[handler]?.(this.#activation.state, message, {});
    };
    const host = { clock: systemClock, entropy: systemEntropy, actor: () => ({ call }) };
    const queues = new Queues({ ...host, unpack: (bytes) => codec.unpack(bytes) });
    this.queue = queues.get('uploads', { schema: inbox.schema, timeout: 20_000 });
    onTestFinished(() => this.stop());
  }

  get isUp(): boolean {
    return this.#activation !== undefined;
  }

  /** The ids of all jobs that the log has ever got. */
  get added(): string[] {
    return this.log.flatMap((fact) => (fact[0] === 'add' ? [fact[1]] : []));
  }

  start(options: QueueOptions = {}): unknown {
    const declared = queue({ inbox: this.#inbox, ...options }) as Record<symbol, (...all: unknown[]) => void> & {
      options: Kind;
    };
    declared[Symbol.for('muster.queue')]?.('uploads', ['a', 'b']);
    const [kind, ending, unsaved] = [declared.options, new AbortController(), [] as Fact[]];
    const { signal } = ending;
    const state = kind.init('queue', {
      key: 'queue',
      signal,
      warn: this.warn,
      after: (ms, run) =>
        systemClock.after(ms, () => void (async () => signal.aborted || (await run()))().catch(() => this.stop())),
      record: (facts): void => (this.hooks.record?.(), kind.apply(state, facts), void unsaved.push(...facts)),
      saved: async () => {
        await this.hooks.before?.();
        signal.throwIfAborted();
        this.log.push(...unsaved.splice(0));
        await this.hooks.after?.();
      },
    });
    kind.apply(state, this.log);
    this.#activation = { kind, state, ending };
    return state.activation;
  }

  async stop(): Promise<void> {
    const activation = this.#activation;
    [this.#activation, this.hooks] = [undefined, {}];
    activation?.ending.abort();
    await activation?.kind.terminate(activation.state);
  }
}

describe.skipIf(lacksPgBouncer())('A job that is added in a transaction, behind PgBouncer,', () => {
  let server: TestServer;
  let bouncer: TestServer;
  let places = 0;
  let schema: string;
  beforeAll(async () => {
    server = await startPostgres(['synchronous_commit=off']);
    bouncer = await startPgBouncer(server);
  });
  afterAll(() => Promise.all([bouncer.stop(), server.stop()]));

  async function newRig(isPrepared = true): Promise<Rig> {
    schema = `s${(places += 1)}`;
    if (isPrepared) await prepareInbox('uploads', { url: bouncer.url, schema });
    return new Rig({ url: bouncer.url, schema });
  }

  async function connected(first = 'begin'): Promise<pg.Client> {
    const client = new pg.Client(bouncer.url);
    await client.connect();
    onTestFinished(() => client.end());
    await client.query(first);
    return client;
  }

  async function committed({ queue: handle }: Rig, all: readonly unknown[], options = {}): Promise<string[]> {
    const [transaction, ids] = [await connected(), [] as string[]];
    for (const args of all) ids.push((await handle.add('a', args, { ...options, transaction })).id);
    await transaction.query('commit');
    return ids;
  }

  const rowCount = async (): Promise<number> => (await sql(server, `select from ${schema}.inbox`)).length;

  it('is unknown by an id that the encoding of the database lacks', async () => {
    await sql(server, "create database latin encoding 'LATIN1' template template0");
    const rig = new Rig({ url: server.url.replace(/postgres$/, 'latin'), schema: 'muster' });
    rig.start();
    expect(await rig.queue.get('夜@1798768800000')).toBeUndefined();
  });

  it('exists if and only if that commits, although no node ran', async () => {
    const rig = await newRig();
    const transaction = await connected();
    const gone = await rig.queue.add('a', 'gone', { transaction });
    await transaction.query('rollback');
    const args = { at: new Date(7), count: 1n, text: "'\\\0😀" };
    const [id = ''] = await committed(rig, [args], { key: 'ann', priority: 9, attempts: Infinity });
    rig.start();
    expect(await rig.queue.get(id)).toMatchObject({ state: 'waiting', args, key: 'ann', priority: 9 });
    expect(await rig.queue.get(gone.id)).toBeUndefined();
    await expect.poll(rowCount).toBe(0);
    expect(rig.added).toEqual([id]);
  });

  it('is added once with an own id, and fails if a job of another name has that', async () => {
    const rig = await newRig();
    const id = "夜'7";
    expect(await committed(rig, ['first', 'second'], { id })).toEqual([id, id]);
    rig.start();
    expect(await rig.queue.get(id)).toMatchObject({ state: 'waiting', args: 'first' });
    await committed(rig, ['third'], { id });
    await rig.queue.add('b', 'other', { id, transaction: await connected('select') });
    await expect.poll(rowCount).toBe(0);
    expect(await rig.queue.stats()).toMatchObject({ waiting: 1, failed: 1 });
    const { value: failed } = await rig.queue.list({ state: 'failed' }).next();
    expect(failed).toMatchObject({ job: 'b', error: { code: 'id_taken' } });
  });

  it('is found as soon as it has committed, also after jobs that were inserted later', async () => {
    const rig = await newRig();
    rig.start();
    const transaction = await connected();
    const early = await rig.queue.add('a', 0, { transaction });
    const later = await committed(rig, [1, 2, 3]);
    await expect.poll(() => rig.added).toEqual(later);
    expect(await rig.queue.get(early.id)).toBeUndefined();
    await transaction.query('commit');
    expect(await rig.queue.cancel(early.id)).toBe(true);
  });

  it.for(['before', 'after'] as const)('is added once if the queue dies right %s its log has it', async (moment) => {
    const rig = await newRig();
    const [id = ''] = await committed(rig, [1]);
    rig.hooks[moment] = () => rig.stop();
    rig.start();
    await expect.poll(() => rig.isUp).toBe(false);
    expect(await rowCount()).toBe(1);
    // As if it had been worked off and removed, so that only the ids of the inbox tell of it.
    if (moment === 'after') rig.log.push(['finish', id, 0, 'cancelled', undefined], ['remove', [id]]);
    rig.start();
    await expect.poll(rowCount).toBe(0);
    expect(rig.added).toEqual([id]);
  });

  it('goes to only one of two copies whose logs differ, and later ones to the copy that is left', async () => {
    const rigs = [await newRig(), new Rig({ url: bouncer.url, schema })] as const;
    const ids = await committed(rigs[0], [1]);
    for (const rig of rigs) rig.start();
    await expect.poll(rowCount, { timeout: 30_000 }).toBe(0);
    const [reader, other] = rigs[0].added.length > 0 ? rigs : [rigs[1], rigs[0]];
    await reader.stop();
    const later = await committed(other, [2]);
    await expect.poll(rowCount, { timeout: 30_000 }).toBe(0);
    expect([reader.added, other.added]).toEqual([ids, later]);
  });

  it('leaves the inbox with a flush, so that a crash of the database does not bring it back', async () => {
    const rig = await newRig();
    const position = async (): Promise<unknown> =>
      (await sql(server, 'select pg_current_wal_insert_lsn() as lsn'))[0]?.['lsn'];
    let before: Promise<unknown> | undefined;
    rig.hooks.after = () => (before ??= position());
    rig.start();
    // The server also flushes by itself, now and then.
    for (let n = 0; n < 3; n += 1) {
      const [id = ''] = await committed(rig, [n]);
      await rig.queue.get(id);
      await expect.poll(rowCount, { interval: 1 }).toBe(0);
      const lsn = await before;
      expect(await sql(server, 'select pg_current_wal_flush_lsn() > $1 as is', [lsn])).toEqual([{ is: true }]);
      before = undefined;
    }
  });

  it('stays in the inbox if it cannot be recorded, and that activation of the queue ends', async () => {
    const rig = await newRig();
    await committed(rig, [1]);
    rig.start();
    rig.hooks.record = () => {
      throw new Error('no');
    };
    await expect.poll(() => rig.isUp).toBe(false);
    expect(await rowCount()).toBe(1);
  });

  it('waits in the inbox while the queue is full, and is never said not to exist', async () => {
    const rig = await newRig();
    const ids = await committed(rig, [1, 2, 3]);
    rig.start({ maxJobs: 2 });
    await expect.poll(rowCount).toBe(1);
    const last = ids[2] ?? '';
    await expect(rig.queue.result(last, { timeout: 0 })).rejects.toThrow(
      /waits in the inbox, because the queue is full/,
    );
    const found = rig.queue.get(last);
    await rig.queue.cancel(ids[0] ?? '');
    expect(await found).toMatchObject({ state: 'waiting', args: 3 });
  });

  it('is not held up by rows that cannot be read or can never fit, which become failed jobs', async () => {
    const rig = await newRig();
    const [large = '', damaged = ''] = await committed(rig, ['x'.repeat(2_000), 1]);
    await sql(server, `update ${schema}.inbox set options = 'nonsense' where id = $1`, [damaged]);
    await sql(
      server,
      `insert into ${schema}.inbox (id, queue, job, options, args) values ('a"\\{,', 'uploads', 'a', '', 'key')`,
    );
    const [good = ''] = await committed(rig, [2]);
    rig.start({ maxBytes: 1_000 });
    expect(await rig.queue.get(good)).toMatchObject({ state: 'waiting' });
    for (const [id, cause] of [
      [large, /maxBytes/],
      [damaged, /cannot be read/],
      ['a"\\{,', /no packed value/],
    ] as const)
      await expect(rig.queue.result(id)).rejects.toThrow(cause);
    await expect.poll(rowCount).toBe(0);
  });

  it('keeps its order in a backlog of several passes, and has large arguments in the store', async () => {
    const rig = await newRig();
    const directory = newFolder('inbox');
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const ids = await committed(rig, [
      ...Array<string>(3).fill('x'.repeat(2_200_000)),
      ...Array<number>(1_010).fill(1),
    ]);
    rig.start({ store: { kind: 'file', directory } });
    await expect.poll(() => rig.added).toEqual(ids);
    expect((await rig.queue.stats()).bytes).toBeLessThan(100_000);
    expect((await rig.queue.get(ids[0] ?? ''))?.args).toHaveLength(2_200_000);
  });

  it('counts its delay from the insert, and is cancelled if its unique name is taken', async () => {
    const rig = await newRig();
    const [first = '', second = ''] = await committed(rig, [1, 2], { delay: 7_200_000, unique: 'u' });
    await sql(server, `update ${schema}.inbox set inserted = inserted - interval '1 hour'`);
    rig.start();
    const { runAt = 0, addedAt = 0 } = (await rig.queue.get(first)) ?? {};
    expect(Math.round((runAt - addedAt) / 600_000)).toBe(6);
    await expect(rig.queue.result(second)).rejects.toThrow(first);
  });

  it('fails with its transaction until the queue has an inbox there, and is refused for a pool', async () => {
    const rig = await newRig(false);
    const transaction = await connected();
    const add = (): Promise<unknown> => rig.queue.add('a', 1, { transaction });
    await expect(add()).rejects.toMatchObject({ code: 'unknown_queue' });
    await prepareInbox('other', { url: bouncer.url, schema });
    await transaction.query('rollback; begin');
    await expect(add()).rejects.toThrow(/no inbox .* prepareInbox/);
    expect((await transaction.query('commit')).command).toBe('ROLLBACK');
    rig.start();
    await expect.poll(() => add().catch(String)).toMatchObject({ isNew: true });
    await expect(rig.queue.add('a', 1, { transaction: new pg.Pool() })).rejects.toThrow('not the pool');
  });

  it("is refused for TypeORM's data source and its own manager, which are pools too", async () => {
    const rig = await newRig(false);
    const query = (): Promise<void> => Promise.resolve();
    const source = { query, createQueryRunner: () => undefined };
    const manager = { query, '@instanceof': Symbol.for('EntityManager') };
    for (const transaction of [source, manager])
      await expect(rig.queue.add('a', 1, { transaction })).rejects.toThrow('not the pool');
    const transaction = { ...manager, queryRunner: {} };
    await expect(rig.queue.add('a', 1, { transaction })).resolves.toMatchObject({ isNew: true });
  });

  it('stays in tables of a later version, which the queue reports, and is taken from those without one', async () => {
    const rig = await newRig();
    expect(JSON.stringify(await sql(server, `select obj_description('${schema}.inbox'::regclass)`))).toContain(
      'version 1',
    );
    const ids = await committed(rig, [1]);
    await sql(server, `comment on table ${schema}.inbox is 'Muster inbox, version 2'`);
    rig.start();
    const trouble = async (): Promise<unknown> => (await rig.queue.stats()).inboxError;
    await expect.poll(trouble, { timeout: 30_000 }).toContain('version 2');
    expect(rig.added).toEqual([]);
    await sql(server, `comment on table ${schema}.inbox is null`);
    await expect.poll(() => rig.added, { timeout: 30_000 }).toEqual(ids);
    expect(await trouble()).toBeUndefined();
  });

  it('needs only the documented permissions in its service', async () => {
    const rig = await newRig();
    await sql(
      server,
      `create user service; grant usage on schema ${schema} to service;
      grant select on ${schema}.queues to service; grant insert on ${schema}.inbox to service`,
    );
    const transaction = await connected('begin; set local role service');
    await rig.queue.add('a', 1, { transaction });
    await transaction.query('commit');
    expect(await rowCount()).toBe(1);
  });

  it('is taken when the database is back, and not taken for missing meanwhile', async () => {
    await newRig();
    const rig = new Rig({ url: server.url, schema });
    const [id = ''] = await committed(rig, [1]);
    await server.kill('SIGTERM');
    rig.start();
    await expect(rig.queue.get(id)).rejects.toMatchObject({ code: 'storage' });
    await server.revive();
    await expect.poll(() => rig.added).toEqual([id]);
    expect(rig.warn.mock.calls).toEqual([['trouble', { queue: 'uploads', why: expect.stringContaining('inbox') }]]);
  });
});
