import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { newDatabase } from '@muster/rigs/postgres';
import type { Child } from '@muster/testkit/chaos';
import { Proxy, until } from '@muster/testkit/chaos';
import { Cluster } from 'muster';
import { onTestFinished } from 'vitest';
import { spawnNode } from './child.ts';
import { lazyServer } from './postgres-subjects.ts';
import { root } from './root.ts';

/** `restart` closes a copy and starts it again, `cut` takes its database away, and `block` stops its event loop for three leases. */
export type Fault = 'restart' | 'kill' | 'cut' | 'block';

interface Scenario {
  readonly actors: number;
  /** They hit the three copies in turn. The restarts at the beginning must cause no error at all. */
  readonly faults: readonly Fault[];
  /** How many changes each copy that works gets through between two steps. */
  readonly changes: number;
}

interface Account {
  readonly changes: string[];
  readonly reminded: string[];
}

const folder = join(root, 'test/fixtures/copies');
const constants = { lease: 5_000 };
const patience = 120_000;
const busy = 8;

/** Three copies of a service change accounts, set reminders and listen while faults hit them. Resolves with the promises that were broken. */
export async function brokenByCopies({ actors, faults, changes }: Scenario): Promise<string[]> {
  const [url, dir] = [await newDatabase(await lazyServer()), mkdtempSync(join(tmpdir(), 'copies-'))];
  const file = join(dir, 'notes');
  writeFileSync(file, '');
  const notes = (): string[][] =>
    readFileSync(file, 'utf8')
      .split('\n')
      .map((line) => line.split(' '));
  const proxies = await Promise.all([0, 1, 2].map(() => Proxy.open()));
  const copies: { name: string; child: Child }[] = [];
  let lives = 0;
  onTestFinished(async () => {
    await Promise.all(copies.map(({ child }) => (child.signal('SIGKILL'), child.ended)));
    await Promise.all(proxies.map((proxy) => proxy.close()));
    rmSync(dir, { recursive: true });
  });
  const start = (at: number): void => {
    const [proxy, database, name] = [proxies[at] as Proxy, new URL(url), `c${(lives += 1)}`];
    proxy.target = Number(database.port);
    database.host = proxy.authority;
    const setup = JSON.stringify({ name, database, actors, callers: 4, busy, constants });
    copies[at] = {
      name,
      child: spawnNode([join(folder, 'service.mjs'), setup], { env: { ...process.env, NOTES: file } }),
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

  for (const at of [0, 1, 2]) start(at);
  await work(copies);
  for (const [step, fault] of faults.entries()) {
    const at = step % 3;
    const { child } = copies[at] as (typeof copies)[number];
    if (fault !== 'restart') appendFileSync(file, 'violence\n');
    const heal = fault === 'cut' ? proxies[at]?.fault({ kind: 'hold' }) : undefined;
    if (fault !== 'cut') child.signal(({ restart: 'SIGTERM', kill: 'SIGKILL', block: 'SIGUSR2' } as const)[fault]);
    const ends = fault === 'restart' || fault === 'kill';
    if (ends) await child.gone('a copy', patience);
    await work(copies.filter((_, other) => other !== at));
    heal?.();
    if (ends) start(at);
    await work(copies);
  }
  for (const { child } of copies) child.signal('SIGTERM');
  await Promise.all(copies.map(({ child }) => child.gone('a copy', patience)));
  return brokenIn(notes, await accountsAtEnd(url, file, notes()));
}

/** A last copy delivers the reminders that remain. */
async function accountsAtEnd(database: string, file: string, notes: string[][]): Promise<Map<string, Account>> {
  process.env['NOTES'] = file;
  await using cluster = await Cluster.start(join(folder, 'jobs.mjs'), { database, spares: 0 }).finally(
    () => delete process.env['NOTES'],
  );
  const accounts = new Map<string, Account>();
  for (const key of new Set(notes.flatMap(([is, of = '']) => (is === 'acked' || is === 'failed' ? of : [])))) {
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
    else if (is === 'failed' && isGentle) broken.add(`${id} has failed in a restart: ${rest.join(' ')}`);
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
  for (const is of ['heard', 'reminds', 'runs'])
    if (!notes().some(([each]) => each === is)) broken.add(`nothing ${is}`);
  return [...broken];
}
