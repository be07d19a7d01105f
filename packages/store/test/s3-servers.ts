import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { AwsClient } from 'aws4fetch';
import type { S3Access } from './s3-server.ts';
import { freePort, newFolder, poll, start, type TestServer } from '@muster/rigs/servers';

export const bucket = 'objects';
export const access: S3Access = { accessKeyId: 'muster', secretAccessKey: 'a secret/of+signs' };

/** A real S3 server with an empty bucket. */
export interface BucketServer extends TestServer {
  /** Number of objects below a prefix. NaN: there are open uploads. */
  count(prefix: string): Promise<number>;
}

export async function startMinio(): Promise<BucketServer> {
  const [port, dir] = [await freePort(), newFolder('minio')];
  const env = {
    MINIO_ROOT_USER: access.accessKeyId,
    MINIO_ROOT_PASSWORD: access.secretAccessKey,
    MINIO_BROWSER: 'off',
    MINIO_UPDATE: 'off',
  };
  const args = ['server', '--quiet', '--address', `127.0.0.1:${port}`, dir];
  return withBucket(await start({ command: 'minio', args, env, dir, port, scheme: 'http' }));
}

export async function startSeaweed(): Promise<BucketServer> {
  const dir = newFolder('seaweed');
  const data = join(dir, 'data');
  mkdirSync(data);
  const credentials = [{ accessKey: access.accessKeyId, secretKey: access.secretAccessKey }];
  const config = join(dir, 's3.json');
  writeFileSync(config, JSON.stringify({ identities: [{ name: 'muster', credentials, actions: ['Admin'] }] }));
  const names = ['master', 'volume', 'filer', 's3'].flatMap((name) => [`${name}.port`, `${name}.port.grpc`]);
  const ports = await Promise.all(names.map(() => freePort()));
  const own = ['-s3', '-ip=127.0.0.1', '-ip.bind=127.0.0.1', `-dir=${data}`, `-s3.config=${config}`];
  const rest = ['-s3.port.iceberg=0', '-master.telemetry=false', '-master.volumeSizeLimitMB=64', '-volume.max=50'];
  const args = ['server', ...own, ...rest, ...names.map((name, at) => `-${name}=${ports[at]}`)];
  const port = ports[names.indexOf('s3.port')] ?? 0;
  return withBucket(await start({ command: 'weed', args, dir, port, scheme: 'http' }));
}

async function withBucket(server: TestServer): Promise<BucketServer> {
  const client = new AwsClient({ ...access, service: 's3', region: 'us-east-1', retries: 0 });
  const address = `${server.url}/${bucket}`;
  const does = (method: string, url: string, body?: string): Promise<true | undefined> =>
    client.fetch(url, { method, ...(body && { body }) }).then(
      ({ ok, status }) => ok || status === 409 || undefined,
      () => undefined,
    );
  // It listens before it is completely ready.
  await poll(() => does('PUT', address));
  // SeaweedFS creates its volumes with the first objects that are not empty, and the second one waits for 13 s.
  const names = Array.from({ length: 32 }, (_, n) => `${address}/first-${n}`);
  await Promise.all(names.map((name) => poll(() => does('PUT', name, 'first'))));
  await Promise.all(names.map((name) => poll(() => does('DELETE', name))));
  const list = async (query: string): Promise<string> => (await client.fetch(`${address}?${query}`)).text();
  return {
    ...server,
    async count(prefix) {
      const among = `prefix=${encodeURIComponent(prefix)}`;
      const [objects, uploads] = await Promise.all([list(`list-type=2&${among}`), list(`uploads&${among}`)]);
      return uploads.includes('<Upload>') ? Number.NaN : objects.split('<Contents>').length - 1;
    },
  };
}
