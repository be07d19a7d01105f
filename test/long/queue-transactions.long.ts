import { prepareInbox } from '@muster/queue';
import { lacksPostgres, startPostgres } from '@muster/rigs/postgres';
import { execFile } from 'node:child_process';
import { copyFileSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { moduleWith } from '../harness/queues.ts';
import { forRegistry } from '../harness/registry.ts';
import { root } from '../harness/root.ts';

const lab = new Lab({ timeouts: 'real' });
afterAll(() => lab.close());

const dependencies = {
  '@prisma/adapter-pg': '7.10.1',
  '@prisma/client': '7.10.1',
  'drizzle-orm': '0.45.4',
  knex: '3.3.0',
  kysely: '0.28.21',
  pg: '8.23.1',
  postgres: '4.4.0',
  prisma: '7.10.1',
};
const schema = 'generator client {\nprovider = "prisma-client-js"\n}\ndatasource db {\nprovider = "postgresql"\n}\n';
/** Prisma would download its program for migrations, and report its use. */
const offline = { PRISMA_SCHEMA_ENGINE_BINARY: process.execPath, CHECKPOINT_DISABLE: '1' };

it.skipIf(lacksPostgres())(
  'A job commits and rolls back with a transaction of each library, whose pool is refused',
  async () => {
    const cwd = mkdtempSync(join(lab.dir, 'project-'));
    const run = (program: string, ...words: string[]) =>
      promisify(execFile)(program, words, { cwd, env: { ...process.env, ...lab.env, ...forRegistry, ...offline } });
    writeFileSync(join(cwd, 'package.json'), JSON.stringify({ dependencies }));
    writeFileSync(join(cwd, 'schema.prisma'), schema);
    copyFileSync(join(root, 'test/fixtures/transactions.mjs'), join(cwd, 'main.mjs'));
    await run('npm', 'install', '--no-audit', '--no-fund', '--ignore-scripts', '--prefer-offline');
    await run(process.execPath, 'node_modules/prisma/build/index.js', 'generate', '--no-hints');
    const server = await startPostgres();
    onTestFinished(() => server.stop());
    const inbox = { url: server.url };
    await prepareInbox('work', inbox);
    const muster = pathToFileURL(join(root, 'lib/muster/index.js')).href;
    const { stdout } = await run(
      process.execPath,
      'main.mjs',
      muster,
      moduleWith(lab, { work: { inbox } }),
      server.url,
    );
    const right = {
      committed: "it's $1? \\ 🐈",
      isRolledBack: true,
      pool: 'bad_options',
      withoutInbox: 'unknown_queue',
    };
    const libraries = ['Drizzle', 'Drizzle on postgres.js', 'Knex', 'Kysely', 'postgres.js', 'Prisma'];
    expect(JSON.parse(stdout)).toEqual(Object.fromEntries(libraries.map((name) => [name, right])));
  },
  1_800_000,
);
