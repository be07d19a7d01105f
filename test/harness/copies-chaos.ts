import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { newDatabase, sql, startPgBouncer, startPostgres } from '@muster/rigs/postgres';
import type { Child } from '@muster/testkit/chaos';
import { Proxy, until } from '@muster/testkit/chaos';
import { Cluster } from 'muster';
import { BatchClient } from '@muster/pipeline';
import { Run } from '@muster/workflow';
import { onTestFinished, vi } from 'vitest';
import { spawnNode } from './child.ts';
import { lazyServer } from './postgres-subjects.ts';
import { root } from './root.ts';

/**
 * These hit one copy: `restart` closes it and starts it again, `cut` takes its database away, `block` stops its event loop for three leases,
 * and `burst` makes 2,000 calls at once. These hit all: `slow` puts the database 150 ms away, `rollout` restarts them one by one with the next
 * version of their actors, and `switchover` promotes a standby behind PgBouncer.
 */
export type Fault = 'restart' | 'kill' | 'cut' | 'block' | 'burst' | 'slow' | 'rollout' | 'switchover';

/** No call may fail until another fault has come. */
const gentle: ReadonlySet<Fault> = new Set(['restart', 'burst', 'slow', 'rollout']);

interface Scenario {
  readonly actors: number;
  /** They hit the three copies in turn. The gentle ones at the beginning must cause no error at all. */
  readonly faults: readonly Fault[];
  /** How many changes each copy that works gets through between two steps. */
  readonly changes: number;
  /** Each copy also runs workflows, and puts rows into one pipeline. */
  readonly hasFlows?: boolean;
}

interface Account {
  readonly changes: string[];
  readonly reminded: string[];
}

const folder = join(root, 'test/fixtures/copies');
const constants = { lease: 5_000 };
const patience = 120_000;
const busy = 8;

/** A database behind PgBouncer. In a switchover no connection of a copy breaks, and the unlogged tables become empty. */
async function pooledDatabase(): Promise<{ url: string; switchOver?: () => Promise<void> }> {
  const address = await Proxy.open();
  let primary = await startPostgres();
  address.target = primary.port;
  const pooler = await startPgBouncer({ port: Number(address.authority.split(':')[1]) }, ['admin_users = postgres']);
  onTestFinished(async () => {
    await Promise.all([pooler.stop(), address.close()]);
    await primary.stop();
  });
  const admin = { url: pooler.url.replace(/\w+$/, 'pgbouncer') };
  const switchOver = async (): Promise<void> => {
    const standby = await startPostgres([], primary);
    await sql(admin, 'PAUSE');
    const [{ end } = { end: '' }] = await sql<{ end: string }>(primary, 'select pg_current_wal_lsn() as end');
    const hasAll = async (): Promise<boolean> =>
      (await sql(standby, 'select where pg_last_wal_replay_lsn() >= $1', [end])).length > 0;
    await until('the standby has all commits', hasAll, patience);
    await sql(standby, 'select pg_promote()');
    address.target = standby.port;
    await sql(admin, 'RESUME');
    await primary.stop();
    primary = standby;
  };
  return { url: pooler.url, switchOver };
}

/** Three copies of a service change accounts, set reminders and listen while faults hit them. Some callers leave, and some handlers and reminders
 * throw. Resolves with the promises that were broken. */
export async function brokenByCopies({ actors, faults, changes, hasFlows = false }: Scenario): Promise<string[]> {
  const { url, switchOver } = faults.includes('switchover')
    ? await pooledDatabase()
    : { url: await newDatabase(await lazyServer()) };
  const dir = mkdtempSync(join(tmpdir(), 'copies-'));
  const file = join(dir, 'notes');
  writeFileSync(file, '');
  const notes = (): string[][] =>
    readFileSync(file, 'utf8')
      .split('\n')
      .map((line) => line.split(' '));
  const proxies = await Promise.all([0, 1, 2].map(() => Proxy.open()));
  const copies: { name: string; child: Child }[] = [];
  let lives = 0;
  let version = 1;
  onTestFinished(async () => {
    await Promise.all(copies.map(({ child }) => (child.signal('SIGKILL'), child.ended)));
    await Promise.all(proxies.map((proxy) => proxy.close()));
    rmSync(dir, { recursive: true });
  });
  const start = (at: number): void => {
    const [proxy, database, name] = [proxies[at] as Proxy, new URL(url), `c${(lives += 1)}`];
    proxy.target = Number(database.port);
    database.host = proxy.authority;
    const setup = JSON.stringify({ name, database, actors, callers: 4, busy, constants, hasFlows });
    copies[at] = {
      name,
      child: spawnNode([join(folder, 'service.mjs'), setup], {
        env: { ...process.env, NOTES: file, VERSION: String(version) },
      }),
    };
  };
  /** These copies get answers from the busy accounts, wherever those were. */
  const work = (some: typeof copies): Promise<unknown> => {
    const from = notes().length;
    const hasWorked = (): boolean => {
      const acked = notes()
        .slice(from)
        .filter(([is]) => is === 'acked');
      const isDone = ({ name }: { name: string }): boolean =>
        acked.filter(([, , id]) => id?.startsWith(`${name}.`)).length >= changes;
      return (
        some.every(isDone) &&
        Array.from({ length: busy }, (_, n) => `a${n}`).every((key) => acked.some((line) => line[1] === key))
      );
    };
    const errors = (): string => copies.map(({ child }) => child.errors).join('');
    return until('the copies work', hasWorked, patience).catch((cause: unknown) => {
      throw new Error(`The copies stand still. ${errors()}`, { cause });
    });
  };

  const hitOne = async (at: number, fault: 'restart' | 'kill' | 'cut' | 'block'): Promise<void> => {
    const { child } = copies[at] as (typeof copies)[number];
    const heal = fault === 'cut' ? proxies[at]?.fault({ kind: 'hold' }) : undefined;
    if (fault !== 'cut') child.signal(({ restart: 'SIGTERM', kill: 'SIGKILL', block: 'SIGUSR2' } as const)[fault]);
    const ends = fault === 'restart' || fault === 'kill';
    if (ends) await child.gone('a copy', patience);
    await work(copies.filter((_, other) => other !== at));
    heal?.();
    if (ends) start(at);
    await work(copies);
  };
  const hit = async (at: number, fault: Fault): Promise<void> => {
    if (fault === 'rollout') {
      version += 1;
      for (const each of [0, 1, 2]) await hitOne(each, 'restart');
    } else if (fault === 'burst') {
      const bursts = (): number => notes().filter(([is]) => is === 'burst').length;
      const before = bursts();
      copies[at]?.child.signal('SIGHUP');
      await until('the burst is over', () => bursts() > before, 3 * patience);
    } else if (fault === 'slow') {
      const heals = proxies.map((proxy) => proxy.fault({ kind: 'latency', delay: 75 }));
      await work(copies);
      for (const heal of heals) heal();
    } else if (fault === 'switchover') await switchOver?.().then(() => work(copies));
    else await hitOne(at, fault);
  };

  for (const at of [0, 1, 2]) start(at);
  await work(copies);
  for (const [step, fault] of faults.entries()) {
    if (!gentle.has(fault)) appendFileSync(file, 'violence\n');
    await hit(step % 3, fault);
  }
  // A copy ends only when all its calls have.
  for (const { child } of copies) child.signal('SIGTERM');
  await Promise.all(copies.map(({ child }) => child.gone('a copy', patience)));
  // A last copy reads what is there, and delivers the reminders that remain.
  using _ = { [Symbol.dispose]: () => vi.unstubAllEnvs() };
  vi.stubEnv('NOTES', file).stubEnv('VERSION', String(version));
  await using last = await Cluster.start(join(folder, 'jobs.mjs'), { database: url, spares: 0 });
  const ofFlows = hasFlows ? await brokenInFlows(last, url, notes()) : [];
  return [...brokenIn(notes, await accountsAtEnd(last, notes())), ...ofFlows];
}

async function brokenInFlows(cluster: Cluster, url: string, notes: string[][]): Promise<string[]> {
  const idsOf = (kind: string): string[] => notes.flatMap(([is, , id = '']) => (is === kind ? id : []));
  const broken = ['completed', 'put'].flatMap((kind) => (idsOf(kind).length === 0 ? `nothing was ${kind}` : []));
  for (const run of idsOf('completed')) {
    const { status } = await new Run(cluster, { run }).overview();
    if (status !== 'completed') broken.push(`the workflow ${run} had completed, and is ${status}`);
  }
  const batches = await BatchClient.open({
    catalog: cluster.actor('catalog', 'rows'),
    storage: { kind: 'postgres', url },
  });
  const rows = (await batches.get(await batches.list(['id'])).finally(() => batches.close()))['id'] as string[];
  if (new Set(rows).size < rows.length) broken.push('the pipeline has a row twice');
  return [...broken, ...idsOf('put').flatMap((id) => (rows.includes(id) ? [] : `the pipeline has lost ${id}`))];
}

async function accountsAtEnd(cluster: Cluster, notes: string[][]): Promise<Map<string, Account>> {
  const accounts = new Map<string, Account>();
  for (const key of new Set(
    notes.flatMap(([is, of = '']) => ((is === 'acked' || is === 'failed') && /^a\d/.test(of) ? of : [])),
  )) {
    const owed = notes.filter(([is, of, , has]) => is === 'acked' && of === key && has === 'reminder');
    const isComplete = async (): Promise<boolean> => {
      const account = (await cluster.actor('account', key).call('read')) as Account;
      accounts.set(key, account);
      return owed.every(([, , id = '']) => account.reminded.includes(id));
    };
    await until(`the reminders of ${key} have run`, isComplete, patience);
  }
  return accounts;
}

function brokenIn(notes: () => string[][], accounts: ReadonlyMap<string, Account>): string[] {
  const broken = new Set<string>();
  const [running, runs, reminded] = [new Map<string, string>(), new Set<string>(), new Set<string>()];
  let isGentle = true;
  for (const [is, key = '', id = '', ...rest] of notes()) {
    if (is === 'violence') isGentle = false;
    else if (is === 'skipped') broken.add(`a subscriber of ${key} in ${id} has missed a change`);
    else if (is === 'failed' && isGentle) broken.add(`${id} has failed without violence: ${rest.join(' ')}`);
    else if (is === 'acked' && !accounts.get(key)?.changes.includes(id)) broken.add(`${key} has lost ${id}`);
    else if (is === 'reminds' && isGentle && reminded.has(id)) broken.add(`the reminder ${id} has run twice`);
    else if (is === 'runs' && runs.has(id) && running.get(key) !== id) broken.add(`${key} has run in two places`);
    if (is === 'reminds') reminded.add(id);
    if (is === 'runs') runs.add(id);
    if (is === 'runs') running.set(key, id);
  }
  for (const [key, { changes, reminded: used }] of accounts)
    if (new Set(changes).size < changes.length || new Set(used).size < used.length)
      broken.add(`${key} has an event twice`);
  for (const is of ['heard', 'reminds', 'runs', 'refused'])
    if (!notes().some(([each]) => each === is)) broken.add(`nothing ${is}`);
  if (!notes().some(([is, , , , how]) => is === 'acked' && how === 'left'))
    broken.add('no handler has outlived its caller');
  return [...broken];
}
