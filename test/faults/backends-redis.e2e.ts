import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { FaultSuite } from '../../packages/backends/src/testing/fault-suite.ts';
import { quickRedisFaults } from '../../packages/backends/src/testing/redis-faults.ts';
import { RedisLab } from '../../packages/backends/src/testing/redis-servers.ts';
import { freePort, lacks, newFolder } from '../../packages/backends/src/testing/servers.ts';
import { Authority } from '../../packages/muster/src/certs/authority.ts';
import { redisSubjects } from '../harness/redis-subjects.ts';

describe.skipIf(lacks('redis-server'))('On Redis, a connector, a log and an event system', () => {
  const lab = new RedisLab('redis-server');
  quickRedisFaults(lab, redisSubjects);

  it('use TLS with certificates of a private authority, and name one that they do not trust', async () => {
    const validity = { from: new Date(Date.now() - 60_000), until: new Date(Date.now() + 3_600_000) };
    const authority = Authority.create(validity);
    const own = authority.issue({ id: 'redis', roles: ['worker'], hosts: ['127.0.0.1'] }, validity);
    const [folder, port] = [newFolder('redis-tls'), await freePort()];
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const files = Object.entries({ 'ca-cert': authority.cert, cert: own.cert, key: own.key }).map(([name, text]) => {
      writeFileSync(join(folder, name), text);
      return `tls-${name}-file ${join(folder, name)}`;
    });
    await lab.server(`tls-port ${port}`, ...files);
    const url = `rediss://127.0.0.1:${port}`;
    const suite = await FaultSuite.open(redisSubjects({ url, tls: { ca: authority.cert, ...own } }));
    await suite.expectRecovery();
    for (const open of Object.values(redisSubjects({ url }))) await expect(open()).rejects.toThrow(/certificate/);
  });
});
