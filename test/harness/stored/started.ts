import { Child } from '@muster/testkit/chaos';
import { fork, type ChildProcess } from 'node:child_process';
import { copyFileSync, cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { root } from '../root.ts';
import { until } from '../wait.ts';
import { jobsFile, under, type Note, type Reader, type Scene } from './scene.ts';
import { digestOf, mixed, shown } from './values.ts';

/** The ids of queued jobs, by their names. */
type Ids = Readonly<Record<string, string>>;
type Answer = { readonly value?: unknown; readonly error?: { readonly message: string } };
type Clock = { readonly bornIn: number; readonly fired: Record<string, { message: unknown; times: number }> };

const keys = Array.from({ length: 12 }, (_, n) => `key-${n}`);

/** What killed services with `Cluster.start` have left: in `.muster/state`, in the database of two copies, and in an export. */
export const started: Reader = async (scene, note) => {
  const ids = scene.json<{ folder: Ids; database: Ids }>('ids.json');
  cpSync(scene.path('folder'), scene.path('only/.muster/state'), { recursive: true });
  const only = await Service.start(scene, 'only');
  await read(only, ids.folder, under('.muster/state', note));
  note('.muster/state: a file of a job', await only.ask('job', 'readKept'));
  await only.close();

  const database = await scene.postgres('postgres.sql');
  const copies = [
    await Service.start(scene, 'first', { database }),
    await Service.start(scene, 'second', { database }),
  ] as const;
  await read(copies[1], ids.database, under('database', note));
  note('database: each actor is in one copy', await homesOf(copies));
  await Promise.all(copies.map((copy) => copy.close()));

  const url = await scene.postgres();
  await scene.import('all.jsonl', scene.config({ kind: 'postgres', url }));
  const imported = await Service.start(scene, 'imported', { database: url });
  await read(imported, ids.database, under('export', note));
  await imported.close();
};

/** A process of `started-service.mjs` in a project of its own. */
class Service extends Child {
  readonly #process: ChildProcess;
  readonly #answers: Map<number, Answer> = new Map();
  #asked = 0;

  private constructor(child: ChildProcess) {
    super(child);
    this.#process = child.on('message', ([id, answer]: [number, Answer]) => this.#answers.set(id, answer));
    onTestFinished(() => void child.kill('SIGKILL'));
  }

  static async start(scene: Scene, copy: string, options: object = {}): Promise<Service> {
    const cwd = scene.path(copy);
    mkdirSync(cwd, { recursive: true });
    symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'));
    writeFileSync(join(cwd, 'package.json'), '{ "name": "shop" }');
    for (const name of ['started', 'started-service']) copyFileSync(jobsFile(name), join(cwd, `${name}.mjs`));
    const env = { ...scene.lab.env, KINDS_VERSION: '3', COPY: copy };
    const args = [JSON.stringify(options)];
    const service = new Service(
      fork('started-service.mjs', args, { cwd, env, execArgv: [], silent: true, serialization: 'advanced' }),
    );
    await service.#answerTo(0);
    return service;
  }

  ask<T>(verb: 'actor' | 'job' | 'queue' | 'hear' | 'close', ...args: readonly unknown[]): Promise<T> {
    this.#asked += 1;
    this.#process.send([this.#asked, verb, ...args]);
    return this.#answerTo(this.#asked) as Promise<T>;
  }

  async close(): Promise<void> {
    await this.ask('close');
    await this.gone('the service');
  }

  async #answerTo(id: number): Promise<unknown> {
    const ended = (): Answer | undefined => this.ending && { error: { message: this.errors } };
    const { value, error } = await until('the service answers', () => this.#answers.get(id) ?? ended(), 90_000);
    if (error !== undefined) throw new Error(error.message);
    return value;
  }
}

function short(value: unknown): unknown {
  return shown(value).length > 500 ? digestOf(shown(value)) : value;
}

async function read(service: Service, ids: Ids, note: Note): Promise<void> {
  const listOf = (kind: string, key: string) => service.ask<unknown[]>('actor', kind, key, 'read');
  for (const kind of ['cart', 'chosen']) {
    await service.ask('actor', kind, 'long', 'splice', [20, 1, 'changed again']);
    const list = await listOf(kind, 'long');
    note(`${kind} long`, [list.length, list[0], list[20], list.slice(49, 57), list.slice(-2), short(list)]);
  }
  for (const key of ['older', 'deep', 'deleted']) note(`cart ${key}`, (await listOf('cart', key)).map(short));
  for (const kind of ['cart', 'basket'])
    note(`${kind} of each key`, (await Promise.all(keys.map((key) => listOf(kind, key)))).map(String));
  note('a subscriber', await service.ask('hear', 'lobby', 'Bye'));
  await until('two messages arrive', async () => (await listOf('receiver', 'bob')).length > 1, 60_000);
  note('messages, and their traces', await listOf('receiver', 'bob'));
  note('reminders recur', await remindersOf(service));
  await service.ask('queue', 'resume');
  for (const [name, id] of Object.entries(ids)) note(`queued job, ${name}`, await service.ask('queue', 'result', id));
}

async function remindersOf(service: Service): Promise<unknown[]> {
  const clock = () => service.ask<Clock>('actor', 'clock', 'wall', 'read');
  const recur = ({ fired }: Clock): boolean => ['from init', 'often'].every((name) => (fired[name]?.times ?? 0) > 1);
  await until('each has fired twice', async () => recur(await clock()), 60_000);
  const { bornIn, fired } = await clock();
  const byName = Object.entries(fired).sort(([a], [b]) => a.localeCompare(b));
  // The times that have passed since the release ran are left out.
  return [bornIn, byName.map(([name, { message, times }]) => [name, message, times < 500])];
}

/** Adds an item to each basket through each copy. Returns the copies that run any of them. */
async function homesOf(copies: readonly Service[]): Promise<string[]> {
  const homes = new Set<string>();
  for (const key of keys)
    for (const [at, copy] of copies.entries()) {
      const [home, count] = await copy.ask<[string, number]>('actor', 'basket', key, 'add', mixed);
      expect(count).toBe(at + 2);
      homes.add(home);
    }
  return [...homes].sort();
}
