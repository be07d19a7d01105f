import { describe } from 'vitest';
import { quickRedisFaults, slowRedisFaults } from '../../packages/backends/src/testing/redis-faults.ts';
import { RedisLab } from '../../packages/backends/src/testing/redis-servers.ts';
import { lacks } from '../../packages/store/src/testing/servers.ts';
import { redisSubjects } from '../harness/redis-subjects.ts';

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
