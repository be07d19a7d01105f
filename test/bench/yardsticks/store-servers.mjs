// @ts-check
// The servers that connectors need: programs, no npm packages. Where one is missing, its connector is left out.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/**
 * Imports a rig of the tests from its source, since it is in no build.
 * @param {string} path from the repository's root
 */
async function importRig(path) {
  const { runnerImport } = await import('vite');
  return (await runnerImport(fileURLToPath(new URL(`../../../${path}`, import.meta.url)))).module;
}

/** @param {string} program */
export function isThere(program) {
  return spawnSync(program, ['--version'], { stdio: 'ignore' }).status === 0;
}

/**
 * Runs a server for as long as this process lives.
 * @param {{ program: string, args: string[], ready: string }} options `ready`: what it says when it is
 * @returns {Promise<import('../harness/child.mjs').Role>}
 */
export async function server({ program, args, ready }) {
  const dir = mkdtempSync(join(tmpdir(), `${program}-`));
  const child = spawn(program, args, { cwd: dir, stdio: ['ignore', 'pipe', 'pipe'] });
  process.on('exit', () => {
    child.kill('SIGKILL');
    rmSync(dir, { recursive: true, force: true });
  });
  await new Promise((resolve, reject) => {
    const hear = (/** @type {unknown} */ text) => String(text).includes(ready) && resolve(undefined);
    child.stdout.on('data', hear);
    child.stderr.on('data', hear);
    child.on('exit', () => reject(new Error(`${program} has ended.`)));
  });
  return {
    close: async () => {
      child.kill('SIGKILL');
      await once(child, 'exit');
    },
  };
}

/**
 * As much of S3 as connectors ask for, in memory: it checks signatures, as the real ones do.
 * @returns {Promise<import('../harness/child.mjs').Role>} `ready`: the options of a client
 */
export async function s3() {
  const { S3Server } = await importRig('packages/store/test/s3-server.ts');
  const access = { accessKeyId: 'bench', secretAccessKey: 'the secret of a benchmark' };
  const server = new S3Server(access);
  return { ready: { ...access, bucket: 'bench', endpoint: await server.start() }, close: () => server.stop() };
}

/**
 * PostgreSQL, which flushes each commit.
 * @param {{ databases: number, counts?: boolean }} options
 * @returns {Promise<import('../harness/child.mjs').Role>} `ready`: the addresses of so many empty databases
 */
export async function postgres({ databases, counts = false }) {
  const { newDatabase, sql, startPostgres } = await importRig('libs/rigs/src/postgres.ts');
  const counting = counts ? ['shared_preload_libraries=pg_stat_statements'] : [];
  const server = await startPostgres(['shared_buffers=128MB', 'max_wal_size=1GB', ...counting]);
  if (counts) await sql(server, 'create extension pg_stat_statements');
  const calls = `select sum(calls) from pg_stat_statements where query not like '%pg_stat_statements%'`;
  const ready = [];
  while (ready.length < databases) ready.push(await newDatabase(server));
  return {
    ready,
    verbs: { statements: async () => Number((await sql(server, calls))[0].sum) },
    close: () => server.stop(),
  };
}
