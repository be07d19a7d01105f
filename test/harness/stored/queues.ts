import type { Cluster } from 'muster';
import { writeFileSync } from 'node:fs';
import { until } from '../wait.ts';
import { all, under, type Note, type Reader, type Scene } from './scene.ts';
import { short } from './values.ts';

type Queue = ReturnType<Cluster['queue']>;
/** The ids of jobs, by their names. */
type Ids = Readonly<Record<string, string>>;
type Stored = Record<'lmdb' | 'postgres', { replayed: Ids; shortened: Ids; stoppedAt: number }>;

/** What the job `echo` returns. */
interface Echo {
  readonly name: string;
  readonly value: unknown;
  readonly attempt: number;
  readonly attempts: number;
  readonly key: string | undefined;
  readonly fence: number;
}

/** The log of the first has only facts, and that of the second a snapshot too. */
const forms = ['replayed', 'shortened'] as const;

/** Jobs in each state, a schedule, reminders and idempotency keys: on LMDB, on PostgreSQL and in an export. */
export const queues: Reader = async (scene, note) => {
  const url = await scene.postgres('postgres.sql');
  const stored = scene.json<Stored>('ids.json');
  await scene.import('export.jsonl', scene.path('imported'));
  const logs = {
    lmdb: [],
    postgres: ['--logs', scene.config({ kind: 'postgres', url })],
    export: ['--logs', scene.path('imported')],
  };
  for (const kind of ['lmdb', 'postgres', 'export'] as const) {
    const places =
      kind === 'postgres'
        ? { store: { kind, url }, inbox: { url } }
        : { store: { kind: 'file', directory: scene.path('values') } };
    const env = { PLACES: JSON.stringify(places) };
    const args = ['--peers', 'none', ...logs[kind]];
    await scene.withCluster([kind], { env, args }, async (cluster) => {
      if (kind === 'export') {
        const jobs = await all(cluster.queue('replayed').list());
        note('export: queue', jobs.map(({ id, state }) => `${id} ${state}`).sort());
      } else {
        for (const form of forms)
          await readQueue(cluster.queue(form), stored[kind][form], under(`${kind}, queue ${form}`, note));
        note(`${kind}: schedule`, await earlierTimes(cluster.queue('timed'), stored[kind].stoppedAt));
      }
      await readActors(cluster, under(kind, note));
    });
    // An actor forgets idempotency keys after a day.
    const sameDay = [...args, clockAt(scene, stored.postgres.stoppedAt)];
    await scene.withCluster([kind], { env, args: sameDay }, (cluster) => readKeys(cluster, under(kind, note)));
  }
};

/** Two killed copies of a service: the claim of a queue, the relay, the inbox, and schedules that were made at run time. */
export const copies: Reader = async (scene, note) => {
  const url = await scene.postgres('postgres.sql');
  const options = {
    env: { DATABASE: url },
    args: ['--peers', 'none', '--logs', scene.config({ kind: 'postgres', url })],
  };
  await scene.withCluster(['first'], options, async (first) => {
    note('copies: the queue is taken over', (await first.queue('mails', { timeout: 120_000 }).stats()).isPaused);
    await scene.withCluster(['second'], options, async (second) => {
      await second.queue('mails').resume();
      note('copies: another copy reaches it', true);
      for (const [name, id] of Object.entries(scene.json<Ids>('ids.json')))
        note(`copies: job ${name}`, await briefResult(second.queue('mails'), id));
    });
    await Promise.all(forms.map((form) => readSchedules(first.queue(form), under(form, note))));
  });
};

/** The flag with which the clocks of executors begin at this time. */
function clockAt(scene: Scene, time: number): string {
  writeFileSync(scene.path('clock.cjs'), `const { now } = Date;\nDate.now = () => now() - ${Date.now() - time};\n`);
  return `--node-options=--require=${scene.path('clock.cjs')}`;
}

function fieldsOf(result: Echo | undefined): unknown {
  return result && [result.name, short(result.value), result.attempt, result.attempts, result.key];
}

async function countsOf(queue: Queue): Promise<string[]> {
  const stats = await queue.stats();
  const names = ['isPaused', 'waiting', 'delayed', 'running', 'completed', 'failed', 'cancelled'] as const;
  return names.map((name) => `${name} ${stats[name]}`);
}

async function readQueue(queue: Queue, ids: Ids, note: Note): Promise<void> {
  const { completed = '', failed = '' } = ids;
  const waiting: string[] = [];
  for (const [name, id] of Object.entries(ids)) {
    const job = await queue.get(id);
    if (job?.state === 'waiting') waiting.push(id);
    note(`job ${name}`, job && factsOf(job, name.startsWith('inbox')));
  }
  note('counts', await countsOf(queue));
  for (const [name, unique] of Object.entries({ unique: 'only', reserved: { name: 'reserved', ms: 1 } })) {
    const { id, isNew } = await queue.add('echo', { name: 'a second one' }, { unique });
    note(`the name of job ${name} is taken`, id === ids[name] && !isNew);
  }
  await queue.resume();
  const results = (await Promise.all([completed, ...waiting].map((id) => queue.result(id)))) as Echo[];
  note('continues', results.map(fieldsOf));
  const ordered = results
    .filter(({ key, name }) => key === 'k' || name === 'completed')
    .sort((a, b) => a.fence - b.fence);
  note(
    'order, by fences',
    ordered.map(({ name }) => name),
  );
  await queue.retry(failed);
  await queue.result(failed).catch(() => undefined);
  note(
    'retry',
    (await queue.get(failed))?.attempts.map(({ outcome }) => outcome),
  );
  note('counts at the end', await countsOf(queue));
}

/** A job from the inbox gets its times when the queue takes it. */
function factsOf(found: NonNullable<Awaited<ReturnType<Queue['get']>>>, isFromInbox: boolean): unknown[] {
  const { state, job, key, priority, attempts, addedAt, runAt, endedAt } = found;
  const { name, value } = found.args as Echo;
  const times = [state === 'delayed' && runAt, ...(isFromInbox ? [] : [addedAt, endedAt])];
  const tried = attempts.map(({ outcome, startedAt, error }) => [
    outcome,
    startedAt,
    error && [error.code, error.name, error.message],
  ]);
  return [state, job, key, priority, name, short(value), times, tried, fieldsOf(found.result as Echo | undefined)];
}

/** The times of a schedule's stored jobs, and of the one for the whole absence. */
async function earlierTimes(queue: Queue, stoppedAt: number): Promise<number[]> {
  const times = async (): Promise<number[]> => (await all(queue.list())).map(({ id }) => Number(id.split('@')[1]));
  const isEarlier = (time: number): boolean => time < stoppedAt + 60_000;
  await until('the schedule goes on', async () => !(await times()).every(isEarlier));
  return (await times()).filter(isEarlier).sort((a, b) => a - b);
}

async function readActors(cluster: Cluster, note: Note): Promise<void> {
  note('keys of actors', (await all(cluster.actorKeys('order'))).sort());
  const events = async () => (await cluster.actor('order', 'reminded').call('read')) as unknown[];
  await until('a reminder fires', async () => (await events()).length > 0);
  note('reminders', await events());
}

async function readKeys(cluster: Cluster, note: Note): Promise<void> {
  for (const key of ['kept', 'deleted']) {
    const order = cluster.actor('order', key);
    const answer = await order.call('note', 'again', { idempotencyKey: 'payment 1' });
    note(`idempotency key of actor ${key}`, [answer, await order.call('read')]);
  }
}

async function briefResult(queue: Queue, id: string): Promise<unknown[]> {
  const { name, value, key, attempts } = (await queue.result(id)) as Echo;
  return [name, value, key, attempts];
}

async function readSchedules(queue: Queue, note: Note): Promise<void> {
  const schedules = (await queue.stats()).schedules.toSorted((a, b) => a.name.localeCompare(b.name));
  const dayOf = (time: number | Date | undefined): string => new Date(time ?? 0).toISOString().slice(5, 16);
  note(
    'schedules',
    schedules.map(({ name, job, nextAt }) => [name, job, name === 'far' && dayOf(nextAt)]),
  );
  const since = Date.now();
  await queue.resume();
  for (const key of ['often', 'replaced']) {
    const newJob = async () => (await all(queue.list({ key }))).find(({ addedAt }) => Number(addedAt) > since);
    note(`schedule ${key} goes on`, await briefResult(queue, (await until('it adds a job', newJob)).id));
  }
}
