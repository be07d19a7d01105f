// Where `Cluster.start`, `Cluster.local` and a node keep state without an option, and when they refuse to.
import { lacksPostgres, newDatabase } from '@muster/rigs/postgres';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { muster } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { lazyServer } from '../harness/postgres-subjects.ts';
import { Project } from '../harness/project.ts';
import { root } from '../harness/root.ts';
import { until } from '../harness/wait.ts';

const stateless = 'export const ping = () => 1; export const folder = (_, ctx) => ctx.dataDir;';
const stateful = `${stateless}
  import { actor } from 'muster/jobs';
  import { queue } from 'muster/queue';
  const kind = { init: () => ({ count: 0 }), handlers: { add: async (state) => (state.count += 1) } };
  export const account = actor({ ...kind, durable: true });
  export const cart = actor({ ...kind, snapshot: (state) => state, restore: (_, state) => state });
  export const mails = queue();`;

const helpers = `
  import { Cluster } from 'muster';
  import { writeFileSync } from 'node:fs';
  const start = (options) => Cluster.start('jobs.js', { spares: 0, ...options });
  const local = (options) => Cluster.local({ jobs: 'jobs.js', spares: 0, ...options });
  const outcome = (work) => work.catch((error) => error.code + ': ' + error.message);
  const uses = (cluster) => [
    cluster.actors.account('ada').add(),
    cluster.actors.cart('ada').add(),
    cluster.queue('mails').add('ping', undefined, { delay: 3_600_000 }).then(async () => (await cluster.queue('mails').stats()).delayed),
  ];
  const count = async (starting) => {
    const cluster = await starting;
    return Promise.all(uses(cluster).map(outcome)).finally(() => cluster.close());
  };`;

/** Runs the body of a function in the project, and resolves with what that returns. */
async function run(project: Project, body: string, env: NodeJS.ProcessEnv = {}): Promise<unknown> {
  project.write('main.js', `${helpers} console.log(JSON.stringify(await (async () => { ${body} })()));`);
  const program = project.node(['main.js'], env);
  expect((await program.gone('the program', 200_000)).code, program.errors).toBe(0);
  return JSON.parse(program.output);
}

const all = (value: unknown): unknown[] => [value, value, value];
const text = (pattern: RegExp): unknown => expect.stringMatching(pattern);
const production = { NODE_ENV: 'production' };

describe('The default folder', () => {
  it(
    'takes state from Cluster.start to Cluster.local, and back with the command that the error names',
    { tags: 'long' },
    async () => {
      const project = new Project(stateful);
      const spread = `const cluster = await local();
      await Promise.all([...'abcdefgh'].map((key) => cluster.actors.account(key).add()));`;
      const body = `const first = await count(start()); ${spread} return [first, await count(cluster), await outcome(start())];`;
      const [first, second, refusal] = (await run(project, body)) as [unknown, unknown, string];
      expect([first, second]).toEqual([all(1), all(2)]);
      const [, words = '', unused = ''] = /"muster (actors move .*)", and remove (.*)\./.exec(refusal) ?? [];
      expect((await muster(...words.split(' '))).ending).toEqual({ code: 0 });
      const remove = `(await import('node:fs')).rmSync(${JSON.stringify(unused)}, { recursive: true });`;
      expect(await run(project, `${remove} return count(start());`)).toEqual(all(3));
    },
  );

  it(
    'is neither made nor locked by clusters without state, and is refused to a second one with state',
    { tags: 'long' },
    async () => {
      const project = new Project(stateless);
      const both = `const clusters = [await local({ nodes: 1 }), await local({ nodes: 1 }), await start()];
      return Promise.all(clusters.map((cluster) => cluster.jobs.ping().finally(() => cluster.close())));`;
      expect([await run(project, both), existsSync(project.path('.muster'))]).toEqual([all(1), false]);
      const second = 'const first = await start(); return outcome(local({ nodes: 1 })).finally(() => first.close());';
      expect(await run(new Project(stateful), second)).toMatch(/^bad_options: Another copy.*dataDir/);
    },
  );

  it.each(['start()', 'local({ nodes: 1 })'])(
    'is not made in production by %s, but is used if it exists',
    async (call) => {
      const project = new Project(stateful);
      const body = `const cluster = await ${call}; return [await cluster.jobs.ping(), await outcome(cluster.jobs.folder()), await count(cluster)];`;
      const refused = [1, text(/ctx.dataDir.*Set dataDir/), all(text(/^bad_options: .*dataDir.*database/))];
      expect([await run(project, body, production), existsSync(project.path('.muster'))]).toEqual([refused, false]);
      mkdirSync(project.path('.muster/state'), { recursive: true });
      expect(await run(project, body, production)).toEqual([1, text(/state.n1$/), all(1)]);
    },
  );

  it('is not made in production by a node, which serves jobs and refuses state', async () => {
    const project = new Project(stateful);
    const lab = new Lab();
    onTestFinished(() => lab.close());
    const command = [join(root, 'lib/muster/node/bin/muster-worker.js'), '--id', 'a', '--jobs', 'jobs.js'];
    const node = project.node([...command, '--secret', lab.secretFile, '--peers', 'none', '--spares', '0'], production);
    const address = await until('it is ready', () => /ws:\/\/\S+\d/.exec(node.output)?.[0], 100_000);
    await using cluster = await lab.cluster([address]);
    expect(await cluster.call('ping')).toBe(1);
    const refusal = { code: 'bad_options', message: text(/--data-dir.*database/) };
    for (const kind of ['account', 'cart'])
      await expect(cluster.actor(kind, 'a').call('add')).rejects.toMatchObject(refusal);
    await expect(cluster.queue('mails').add('ping')).rejects.toMatchObject(refusal);
    expect(existsSync(project.path('.muster'))).toBe(false);
    node.signal('SIGTERM');
    await node.gone('the node', 60_000);
  });

  it(
    'is a temporary one under a test runner, which lasts as long as the process, or a fresh one if that is in use',
    { tags: 'long' },
    async () => {
      const project = new Project(stateful);
      const body = `const first = await count(start());
      const holder = await local({ nodes: 1 });
      return [first, await count(start()), await count(holder)];`;
      expect(await run(project, body, { NODE_ENV: 'test' })).toEqual([all(1), all(1), all(2)]);
      expect([existsSync(project.path('.muster')), project.temporaryFiles]).toEqual([false, []]);
    },
  );

  it('is a fresh one for a test with fewer nodes than an earlier one', { tags: 'long' }, async () => {
    const project = new Project(stateful);
    const body = `return [await count(local({ nodes: 2 })), await count(start())];`;
    expect(await run(project, body, { NODE_ENV: 'test' })).toEqual([all(1), all(1)]);
  });

  it('does not take state that a reload has added, until a restart', async () => {
    const project = new Project(stateless);
    const body = `const cluster = await start();
      writeFileSync('jobs.js', ${JSON.stringify(stateful)});
      const { execFile } = await import('node:child_process');
      await new Promise((done) => execFile(process.execPath, [${JSON.stringify(join(root, 'lib/cli/bin/muster.js'))}, 'reload', '--all'], done));
      for (let look = 0; look < 500 && !cluster.nodes()[0].jobs.includes('account.add'); look += 1)
        await new Promise((go) => setTimeout(go, 20));
      return [await count(cluster), await count(start())];`;
    expect(await run(project, body)).toEqual([all(text(/^bad_options: .*Restart this service/)), all(1)]);
  });

  it.skipIf(lacksPostgres())(
    'keeps a database from being used until its state has moved there',
    { tags: 'long' },
    async () => {
      const [project, other] = [new Project(stateful), new Project(stateful)];
      const url = await newDatabase(await lazyServer());
      const [ofStart, ofLocal] = [
        `start({ database: '${url}' })`,
        `local({ logs: { kind: 'postgres', url: '${url}' } })`,
      ];
      const body = `await count(start()); return [await outcome(${ofStart}), await outcome(${ofLocal})];`;
      const move = text(/^bad_options: .*"muster actors move \S*state \$DATABASE_URL"/);
      expect(await run(project, body)).toEqual([move, move]);
      await muster('actors', 'move', project.path('.muster/state'), url);
      expect(await run(project, `return count(${ofStart});`, production)).toEqual(all(2));
      const remove = text(/^bad_options: .*already in use.*Remove or rename the folder/);
      expect(await run(other, body)).toEqual([remove, remove]);
    },
  );

  it.skipIf(lacksPostgres())(
    "does not stand in for a database in which copies would overwrite each other's snapshots",
    async () => {
      const options = { database: await newDatabase(await lazyServer()), plainActors: 'separate' };
      const refusal = await run(new Project(stateful), `return outcome(start(${JSON.stringify(options)}));`);
      expect(refusal).toMatch(/^bad_options: .*overwrite each other's snapshots of "cart"/);
    },
  );
});

it('A statement over files needs no folder in production', async () => {
  const project = new Project(`import { declareTables } from 'muster/sql';
    export const tables = declareTables({ files: { sales: 'sales.csv' } });`);
  project.write('sales.csv', 'city,amount\nOslo,2\nLima,3\n');
  const body = `const { query, sql } = await import('muster/sql');
    const cluster = await start();
    return outcome(query(cluster, sql.raw('SELECT sum(amount)::INT AS total FROM sales')).toArray()).finally(() => cluster.close());`;
  expect(await run(project, body, production)).toEqual([{ total: 5 }]);
});
