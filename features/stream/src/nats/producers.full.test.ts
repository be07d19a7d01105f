import { closing } from '@muster/rigs/cleanup';
import { describe, expect, it } from 'vitest';
import { natsServer } from '@muster/rigs/nats-servers';
import { lacks } from '@muster/rigs/servers';
import { Nats } from './connection.ts';
import { TopicLayout } from './topic-layout.ts';
import { Producers } from './producers.ts';

const account = (bytes: number): string =>
  `accounts { A { jetstream { max_file: ${bytes} }, users: [{ user: a, password: p }] } }\nno_auth_user: a`;

async function placesAt(url: string): Promise<TopicLayout> {
  const nats = await closing(Nats.open({ servers: [url], report: () => {} }, true));
  return new TopicLayout(nats, {});
}

describe.skipIf(lacks('nats-server'))('On a NATS account that is above its limit, a topic stays open', () => {
  it.each([
    ['says that it lives', false],
    ['leaves', true],
  ])('for a producer that %s', async (_, hasLeft) => {
    const server = await natsServer(account(100_000));
    const first = await placesAt(server.url);
    await new Producers(first, 't').add('one', undefined);
    await new Producers(first, 't').end('two');
    await first.record('other', 'large', new Uint8Array(50_000));
    await server.restartWith(account(10_000));
    const producers = new Producers(await placesAt(server.url), 't');
    await expect(producers.note('one', undefined, hasLeft)).rejects.toMatchObject({ code: 'overloaded' });
    expect(await producers.areOver()).toBe(false);
  });
});

describe.skipIf(lacks('nats-server'))('On NATS, a producer that finds no room for all its records', () => {
  async function topicWithBudget() {
    const nats = await closing(Nats.open({ servers: [(await natsServer()).url], report: () => {} }, true));
    const layout = new TopicLayout(nats, { budget: 4_000 });
    const producers = new Producers(layout, 't');
    await producers.end('earlier');
    const fill = async (): Promise<void> => {
      for (let n = 0; await layout.record('other', `${n}`).catch(() => 0);) n += 1;
    };
    return { layout, producers, fill };
  }

  it('does not keep the topic open', async () => {
    const { layout, producers, fill } = await topicWithBudget();
    await fill();
    await layout.forget('other', '0');
    await expect(producers.add('one', 'orders')).rejects.toMatchObject({ code: 'overloaded' });
    expect([await producers.areOver(), await producers.count()]).toEqual([true, 0]);
  });

  it('keeps it open if an earlier attempt may have succeeded another producer', async () => {
    const { producers, fill } = await topicWithBudget();
    await producers.note('one', 'orders');
    await fill();
    await expect(producers.add('one', 'orders')).rejects.toMatchObject({ code: 'overloaded' });
    expect(await producers.areOver()).toBe(false);
  });
});
