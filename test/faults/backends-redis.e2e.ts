import { closing } from '@muster/rigs/cleanup';
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import { FaultSuite } from '../../libs/backends/test/fault-suite.ts';
import { quickRedisFaults } from '../../libs/backends/test/redis-faults.ts';
import { RedisLab } from '@muster/rigs/redis-servers';
import { redisConnector } from '../../packages/store/src/connectors/redis.ts';
import { freePort, lacks, newFolder } from '@muster/rigs/servers';
import { broadcasting, redisSubjects } from '../harness/redis-subjects.ts';

const muster = fileURLToPath(new URL('../../lib/cli/bin/muster.js', import.meta.url));

describe.skipIf(lacks('redis-server'))('On Redis, a connector, a log and an event system', () => {
  const lab = new RedisLab('redis-server');
  quickRedisFaults(lab, redisSubjects);

  it('use TLS with certificates of a private authority, and name what is wrong with it', async () => {
    const [folder, port] = [newFolder('redis-tls'), await freePort()];
    onTestFinished(() => rmSync(folder, { recursive: true }));
    execFileSync(process.execPath, [muster, 'certs', join(folder, 'certs'), '--node', 'redis'], { stdio: 'ignore' });
    const path = (name: string): string => join(folder, 'certs', name);
    const [ca, cert, key] = [path('ca.pem'), path('redis.pem'), path('redis.key')];
    const files = [`tls-ca-cert-file ${ca}`, `tls-cert-file ${cert}`, `tls-key-file ${key}`];
    const tls = { ca: readFileSync(ca, 'utf8'), cert: readFileSync(cert, 'utf8'), key: readFileSync(key, 'utf8') };
    const plain = await lab.server(`tls-port ${port}`, ...files);
    const url = `rediss://127.0.0.1:${port}`;
    const suite = await FaultSuite.open(redisSubjects({ url, tls }));
    await suite.expectRecovery();
    const expectBroadcast = await broadcasting({ url, tls });
    await expectBroadcast();
    for (const [options, cause] of [
      [{ url }, /certificate.* as tls.ca/],
      [{ url, tls: { ...tls, servername: 'other.test' } }, /tls.servername/],
      [{ url, tls: { ca: tls.ca } }, /tls.cert and tls.key/],
      [{ url, tls: { ca, cert, key } }, /texts in PEM/],
      [{ url: url.replace('rediss', 'redis') }, /demands TLS/],
      [{ url: plain.url, tls, timeout: 500 }, /has no TLS/],
    ] as const)
      for (const open of [...Object.values(redisSubjects(options)), () => broadcasting(options)])
        await expect(open()).rejects.toThrow(cause);
  });

  it.for(['proto-max-bulk-len', 'client-query-buffer-limit'])('name %s for a value above it', async (limit) => {
    const connector = await closing(redisConnector({ url: (await lab.server(`${limit} 1mb`)).url, report: () => {} }));
    await expect(connector.put(Buffer.alloc(1_100_000))).rejects.toThrow(limit);
  });
});
