import { describe, it } from 'vitest';
import { quickRedisFaults, slowRedisFaults } from '../../libs/backends/test/redis-faults.ts';
import { command, RedisLab, untilSays } from '@muster/rigs/redis-servers';
import { lacks } from '@muster/rigs/servers';
import { broadcasting, redisSubjects } from '../harness/redis-subjects.ts';

/** Not on the PATH: its folder also has a `redis-server`. */
const valkey = process.env['VALKEY_SERVER'] ?? '/opt/muster-valkey/bin/valkey-server';
const install = 'micromamba create -p /opt/muster-valkey -c conda-forge valkey-server';
const oldest = '/opt/muster-redis-6/bin/redis-server';
const installOldest = 'micromamba create -p /opt/muster-redis-6 -c conda-forge redis-server=6.2';

describe.skipIf(lacks(oldest, installOldest))('On Redis 6.2, a connector, a log and an event system', () => {
  quickRedisFaults(new RedisLab(oldest), redisSubjects);
  slowRedisFaults(new RedisLab(oldest), redisSubjects);
});

describe.skipIf(lacks('redis-server'))('On Redis, a connector, a log and an event system', () => {
  slowRedisFaults(new RedisLab('redis-server'), redisSubjects);
});

describe.skipIf(lacks(valkey, install))('On a current Valkey, a connector, a log and an event system', () => {
  quickRedisFaults(new RedisLab(valkey), redisSubjects);
  slowRedisFaults(new RedisLab(valkey), redisSubjects);
});

for (const [program, how] of [[oldest, installOldest], ['redis-server'], [valkey, install]] as const)
  describe.skipIf(lacks(program, how))(`On ${program}, redisPubSub`, { timeout: 120_000 }, () => {
    const lab = new RedisLab(program);

    it('follows the sentinels when the primary is lost', async () => {
      const [primary] = await lab.replicated(1);
      const addresses = [(await lab.sentinel(primary, 1)).url];
      const expectBroadcast = await broadcasting({ sentinel: { name: 'main', addresses }, timeout: 2_000 });
      await expectBroadcast();
      await primary.kill();
      await expectBroadcast();
    });

    it('goes on in a cluster when a replica takes the place of a lost member', async () => {
      const [a, b, replica = a] = await lab.cluster(1);
      const expectBroadcast = await broadcasting({ cluster: [b.url], timeout: 2_000 });
      await expectBroadcast();
      await a.kill();
      await command(replica, 'CLUSTER', 'FAILOVER', 'TAKEOVER');
      await untilSays(replica, /myself,master/, 'CLUSTER', 'NODES');
      await expectBroadcast();
    });
  });
