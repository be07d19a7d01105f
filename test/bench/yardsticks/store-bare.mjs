// @ts-check
// What a connector stands on, by itself. What the contract asks for is done here as well: keys that nobody can guess, promises, files
// that are there whole or not at all.
import { createHash, randomUUID } from 'node:crypto';
import { access, mkdir, open as openFile, readFile, rename, unlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { roleOf } from './store-common.mjs';

/** @typedef {import('./store-common.mjs').Bytes} Bytes */

/** @param {{ kind: string, options: any }} order @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client({ kind, options }) {
  const open = { memory, file, lmdb, redis, ioredis, nats, s3 }[kind];
  if (open === undefined) throw new Error(`There is no bare client for ${kind}.`);
  return roleOf(await open(options));
}

/** Each object by itself, all at once. @param {Omit<Bytes, 'putBatch'>} store @returns {Bytes} */
function oneByOne(store) {
  return { ...store, putBatch: (objects) => Promise.all(objects.map((bytes) => store.put(bytes))) };
}

/** @returns {Promise<Bytes>} */
async function memory() {
  /** @type {Map<string, Buffer>} */
  const map = new Map();
  return oneByOne({
    put: async (bytes) => {
      const key = randomUUID();
      map.set(key, bytes);
      return key;
    },
    get: async (key) => map.get(key),
    exists: async (key) => map.has(key),
    evict: async (key) => map.delete(key),
    close: async () => map.clear(),
  });
}

/** @param {{ directory: string }} options @returns {Promise<Bytes>} */
async function file({ directory }) {
  const at = (/** @type {string} */ key) => join(`${directory}-bare`, key);
  await mkdir(`${directory}-bare`, { recursive: true });
  const folder = await openFile(`${directory}-bare`);
  return oneByOne({
    put: async (bytes) => {
      const key = randomUUID();
      await writeFile(at(`new-${key}`), bytes, { flush: true });
      await rename(at(`new-${key}`), at(key));
      await folder.sync();
      return key;
    },
    get: (key) => readFile(at(key)),
    exists: (key) => access(at(key)).then(() => true),
    evict: (key) => unlink(at(key)),
    close: () => folder.close(),
  });
}

/** @param {{ directory: string, fsync: boolean }} options @returns {Promise<Bytes>} */
async function lmdb({ directory, fsync }) {
  const { open } = await import('lmdb');
  const database = open({ path: `${directory}-bare/objects.mdb`, encoding: 'binary', noSync: !fsync });
  return oneByOne({
    put: async (bytes) => {
      const key = randomUUID();
      await database.put(key, bytes);
      return key;
    },
    get: async (key) => database.getBinary(key),
    exists: async (key) => database.doesExist(key),
    evict: (key) => database.remove(key),
    close: () => database.close(),
  });
}

/** @param {{ url: string }} options @returns {Promise<Bytes>} */
async function redis({ url }) {
  const { createClient, RESP_TYPES } = await import('@redis/client');
  const connected = await createClient({ url }).connect();
  const commands = connected.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer });
  return oneByOne({
    put: async (bytes) => {
      const key = randomUUID();
      await commands.set(key, bytes);
      return key;
    },
    get: async (key) => (await commands.get(key)) ?? undefined,
    exists: async (key) => (await commands.exists(key)) === 1,
    evict: (key) => commands.unlink(key),
    close: async () => connected.destroy(),
  });
}

/** The other client of Redis, beside which the object server is measured. @param {{ port: number }} options @returns {Promise<Bytes>} */
async function ioredis({ port }) {
  const { Redis } = await import('ioredis');
  const client = new Redis(port, '127.0.0.1');
  return oneByOne({
    put: async (bytes) => {
      const key = randomUUID();
      await client.set(key, bytes);
      return key;
    },
    get: async (key) => (await client.getBuffer(key)) ?? undefined,
    exists: async (key) => (await client.exists(key)) === 1,
    evict: (key) => client.unlink(key),
    close: async () => client.disconnect(),
  });
}

/** @param {{ servers: string[] }} options @returns {Promise<Bytes>} */
async function nats({ servers }) {
  // Those of the packages, since the connector's are these.
  const { connect } = await import('@nats-io/transport-node');
  const { jetstream, jetstreamManager } = await import('@nats-io/jetstream');
  const connection = /** @type {any} */ (await connect({ servers }));
  const manager = await jetstreamManager(connection);
  await manager.streams.add({ name: 'BARE', subjects: ['BARE.*'], allow_direct: true, max_msgs_per_subject: 1 });
  const js = jetstream(connection);
  const get = async (/** @type {string} */ key) =>
    (await manager.direct.getMessage('BARE', { last_by_subj: `BARE.${key}` }))?.data;
  return oneByOne({
    put: async (bytes) => {
      const key = randomUUID();
      await js.publish(`BARE.${key}`, bytes);
      return key;
    },
    get,
    exists: async (key) => (await get(key)) !== undefined,
    evict: (key) => manager.streams.purge('BARE', { filter: `BARE.${key}` }),
    close: () => connection.close(),
  });
}

/** @param {{ endpoint: string, bucket: string, accessKeyId: string, secretAccessKey: string }} options @returns {Promise<Bytes>} */
async function s3({ endpoint, bucket, ...access }) {
  const { AwsClient } = await import('aws4fetch');
  const client = new AwsClient({ ...access, region: 'us-east-1', service: 's3' });
  /** @param {string} method @param {string} key @param {RequestInit} [content] */
  const ask = (method, key, content) => client.fetch(`${endpoint}/${bucket}/bare/${key}`, { method, ...content });
  return oneByOne({
    put: async (bytes) => {
      const key = randomUUID();
      // The server requires this checksum, as a bucket with Object Lock does.
      const headers = { 'content-md5': createHash('md5').update(bytes).digest('base64') };
      const response = await ask('PUT', key, { body: bytes, headers });
      const text = await response.text();
      if (!response.ok) throw new Error(`S3 refused a put with status ${response.status}: ${text}`);
      return key;
    },
    get: async (key) => new Uint8Array(await (await ask('GET', key)).arrayBuffer()),
    exists: async (key) => (await ask('HEAD', key)).ok,
    evict: async (key) => (await ask('DELETE', key)).text(),
    close: async () => undefined,
  });
}
