// Stores data with a released commit, as its users would, in the folder `data` of that release.
//   node test/released/store.mjs COMMIT [FOLDER]       FOLDER has the commit's build in its node_modules
// Needs redis-server, nats-server, and Node 22.18 or newer, which runs TypeScript.
import { spawn } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { S3Server } from '../../packages/store/test/s3-server.ts';
import { startNats, startRedis } from '../../packages/rigs/src/servers.ts';
import { rawNats, rawRedis } from './raw.ts';
import { compressed, url, values } from './values.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));
const [commit, folder = join(root, 'node_modules/.cache/muster-released', commit ?? '')] = process.argv.slice(2);
if (commit === undefined) throw new Error('node test/released/store.mjs COMMIT [FOLDER]');
const packages = join(resolve(folder), 'node_modules');
const from = (path) => import(pathToFileURL(join(packages, path)).href);
const out = fileURLToPath(new URL(`${commit}/data`, import.meta.url));
const scratch = mkdtempSync(join(tmpdir(), 'muster-store-'));
const base64 = (bytes) => Buffer.from(bytes).toString('base64');
const filesOf = (dir) =>
  Object.fromEntries(readdirSync(dir).map((name) => [name, base64(readFileSync(join(dir, name)))]));
const write = (name, value) => writeFileSync(join(out, name), `${JSON.stringify(value, null, 1)}\n`);

async function stores() {
  const { openConnector, registerSerializer, Store } = await from('@muster/store/dist/index.js');
  registerSerializer('url', url);
  const [redis, nats] = [await startRedis(), await startNats()];
  const bucket = new S3Server({ accessKeyId: 'id', secretAccessKey: 'key' });
  const places = {
    file: { directory: join(scratch, 'file') },
    lmdb: { directory: join(scratch, 'lmdb') },
    redis: { url: redis.url },
    nats: { servers: [nats.url], budget: 10_000_000 },
    s3: { endpoint: await bucket.start(), bucket: 'data', ...bucket.access },
  };
  const kept = {};
  for (const [kind, place] of Object.entries(places)) {
    const connector = await openConnector({ kind, name: kind, ...place });
    const store = (options) => new Store({ name: 'released', connector, named: true, ...options });
    const keys = {};
    for (const [name, value] of Object.entries(values())) {
      keys[name] = [(await store().put(value)).key];
      for (const method of compressed[name] ?? [])
        keys[name].push((await store({ compress: { above: 100, with: method } }).put(value)).key);
    }
    const reference = (await store().put({ to: store().ref(keys.text[0]) })).key;
    const named = connector.keyFor('a name');
    await connector.set(named, Buffer.from('found by its name'));
    await connector.close();
    kept[kind] = { keys, reference, named };
  }
  kept.file.raw = filesOf(places.file.directory);
  kept.redis.raw = await rawRedis(redis.url);
  kept.nats.raw = await rawNats(nats.url);
  kept.s3.raw = Object.fromEntries([...bucket.objects].map(([path, bytes]) => [path, base64(bytes)]));
  cpSync(join(places.lmdb.directory, 'objects.mdb'), join(out, 'objects.mdb'));
  write('stores.json', kept);
  await Promise.all([redis.stop(), nats.stop(), bucket.stop()]);
}

/** Snapshots in files and in a store, the bookmark of a request, and keys. */
async function node() {
  const { connect } = await from('muster/dist/index.js');
  const [secret, secretFile] = ['released data'.repeat(3), join(scratch, 'secret')];
  writeFileSync(secretFile, secret, { mode: 0o600 });
  const jobs = join(resolve(folder), 'stored-jobs.mjs');
  cpSync(fileURLToPath(new URL(`${commit}/jobs.mjs`, import.meta.url)), jobs);
  const shared = join(scratch, 'shared.json');
  writeFileSync(shared, JSON.stringify({ kind: 'file', directory: join(scratch, 'shared') }), { mode: 0o600 });
  const kept = { actors: {} };
  for (const [id, ...more] of [['a'], ['b', '--snapshots', shared]]) {
    const args = [
      '--id',
      id,
      '--jobs',
      jobs,
      '--secret',
      secretFile,
      '--data-dir',
      join(scratch, id),
      '--json',
      ...more,
    ];
    const worker = spawn(process.execPath, [join(packages, 'muster/dist/bin/muster-worker.js'), ...args], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const ended = new Promise((done) => worker.once('exit', done));
    const cluster = await connect({ nodes: [await addressOf(worker)], secret, minNodes: 1 });
    for (const by of [1, 20, 300]) kept.actors[id] = await cluster.actor('counter', `of ${id}`).call('add', by);
    const page = cluster.merge('rows', { count: 12 }, { by: 'n', limit: 7 });
    await page.toArray();
    kept.bookmark = JSON.parse(JSON.stringify(page.bookmark));
    kept.object = (await cluster.call('keep', 1)).key;
    await cluster.close();
    worker.kill('SIGTERM');
    await ended;
  }
  kept.files = filesOf(join(scratch, 'a/snapshots'));
  kept.shared = filesOf(join(scratch, 'shared'));
  write('node.json', kept);
}

async function addressOf({ stdout }) {
  let said = '';
  for await (const text of stdout.iterator({ destroyOnReturn: false })) {
    said += text;
    const [, address] = /"event":"ready".*"address":"([^"]+)"|"address":"([^"]+)".*"event":"ready"/.exec(said) ?? [];
    if (address !== undefined) return address;
  }
  throw new Error(`The node has ended: ${said}`);
}

try {
  rmSync(out, { recursive: true, force: true });
  mkdirSync(out, { recursive: true });
  await stores();
  await node();
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
process.exit(0);
