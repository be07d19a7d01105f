import { describe, expect, it, onTestFinished } from 'vitest';
import { addressOf, command, RedisLab, untilSays } from '../testing/redis-servers.ts';
import { lacks } from '../../../store/src/testing/servers.ts';
import { RedisConnection } from './connection.ts';

describe.skipIf(lacks('redis-server'))('A connection to Redis', () => {
  it('takes the half of a login that its address lacks from the options', async () => {
    const { url } = await new RedisLab('redis-server').server('user ann on >p%w +@all');
    const halves = [
      { url: url.replace('//', '//ann@'), password: 'p%w' },
      { url: url.replace('//', '//:p%25w@'), username: 'ann' },
    ];
    for (const options of halves) {
      const redis = await RedisConnection.open(options, { kind: 'test' });
      onTestFinished(() => redis.close());
      expect(String(await redis.send('', ['ACL', 'WHOAMI']))).toBe('ann');
    }
  });

  it('keeps a channel for a listener that comes while another one leaves', async () => {
    const server = await new RedisLab('redis-server').server();
    const redis = await RedisConnection.open({ url: (await addressOf(server, 200)).url }, { kind: 'test' });
    onTestFinished(() => redis.close());
    const deaf = { hear: () => {}, listening: () => {}, failed: () => {} };
    redis.listen('news', deaf)();
    // So that the two answers come one by one: the first is on its way.
    await untilSays(server, /cmdstat_subscribe:/, 'INFO', 'commandstats');
    await new Promise<void>((listening) => void redis.listen('news', { ...deaf, listening }));
    await redis.send('', ['PING']);
    expect(await command(server, 'PUBLISH', 'news', '')).toBe(1);
  });
});
