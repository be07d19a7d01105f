import { closing } from '@muster/rigs/cleanup';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { NatsOptions } from '../../libs/backends/src/index.ts';
import { documentedUser, manage, natsServer, withUsers } from '@muster/rigs/nats-servers';
import { lacks } from '@muster/rigs/servers';
import { acknowledge, bytesOf, messages, take } from '../../features/stream/src/testing/messages.ts';
import { jetStreamTopics } from '../../features/stream/src/topics/index.ts';

const producer = 'one';

/** Opens topics as a user with the rows of `jetStream` and these. A refusal in the background fails the test too. */
async function topicsWith(...rows: readonly string[]) {
  const server = await natsServer(withUsers(documentedUser('u', ['jetStream', ...rows])));
  const said: string[] = [];
  onTestFinished(() => expect(said.join()).not.toContain('permission'));
  const as = (login: NatsOptions) =>
    closing(jetStreamTopics({ servers: [server.url], ...login, report: (text) => void said.push(text) }));
  return { server, operator: await as({}), user: await as({ user: 'u', password: 'p' }) };
}

describe.skipIf(lacks('nats-server'))(
  'A user of NATS with the permissions of the reference',
  { timeout: 60_000 },
  () => {
    it('can keep events, and use names with emoji, with the row for these', async () => {
      const { user } = await topicsWith('keep, and names with emoji');
      for (const topic of ['🍎', '🍌']) {
        await user.open(topic, { groups: ['🍎', '🍌'] });
        await user.open(topic, { keep: { ms: 600_000 } });
        await user.publish(topic, messages(1, 1), { producer });
        for (const group of ['🍎', '🍌']) {
          const reader = await user.subscribe(topic, { group });
          await acknowledge(reader, await take(reader, 1));
          await reader.close();
        }
        expect(bytesOf(await take(await user.subscribe(topic, { from: 'oldest' }), 1))).toEqual([1]);
      }
    });

    it('can list topics and remove a group with the row of `muster topics`', async () => {
      const { operator, user } = await topicsWith('muster topics');
      await operator.open('t', { groups: ['a', 'b'], producer });
      await operator.publish('t', messages(1, 2, true), { producer });
      await user.removeGroup('t', 'a');
      expect(await user.list()).toMatchObject([{ topic: 't', groups: [{ group: 'b', behind: 2 }] }]);
    });

    it('can move a topic with the row of `muster topics move`', async () => {
      const { server, operator, user } = await topicsWith('muster topics move');
      const config = { name: 'muster-events-t', subjects: ['muster.events.t.*'], retention: 'interest' as const };
      await manage([server], ({ streams }) => streams.add(config));
      await operator.open('t', { groups: ['a'] });
      await operator.publish('t', messages(1, 2), { producer });
      expect(await user.move?.('t')).toBe(2);
      expect(bytesOf(await take(await user.subscribe('t', { group: 'a' }), 2))).toEqual([1, 2]);
    });
  },
);
