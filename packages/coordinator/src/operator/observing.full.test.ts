import type { NodeEvent, NodeEvents } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { InProcess, jobsOf, secret } from '../../test/in-process.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';
import type { EventSelection, Operator } from './operator.ts';
import { operate } from './operator.ts';

interface Scene {
  readonly world: InProcess;
  readonly cluster: Cluster;
  readonly observer: Operator;
  /** The answer of the only node. */
  events(question?: EventSelection): Promise<NodeEvents>;
}

async function scene(...ids: string[]): Promise<Scene> {
  const world = new InProcess();
  for (const id of ids) await world.node(id, jobsOf(id));
  const { clock, entropy, network: transport } = world;
  const nodes = Array.from(world.nodes.values(), ({ address }) => address);
  const observer = operate({ nodes, secret, seams: { clock, entropy, transport } });
  const events = async (question: EventSelection = {}): Promise<NodeEvents> => {
    const { answers } = await world.run(observer.events({ only: ids.slice(0, 1), ...question }));
    return answers[0]?.value as NodeEvents;
  };
  return { world, cluster: await world.connect({ id: 'report' }), observer, events };
}

const inWords = ({ is, job, code }: NodeEvent): string => [is, job, code].filter(Boolean).join(' ');

describe('An observer that asks for events', () => {
  it('gets the starts and ends of jobs since its last question, with their executors and times', async () => {
    const { world, cluster, events } = await scene('a');
    await world.run(cluster.call('answer'));
    const { next, events: none } = await events();
    expect(none).toEqual([]);
    await world.run(cluster.call('slow', 300));
    await world.failure(cluster.call('throws'));
    const seen = await events({ after: next });
    expect(seen.events.map(inWords)).toEqual(['start slow', 'end slow', 'start throws', 'end throws job_failed']);
    const [start, end] = seen.events;
    expect(end).toMatchObject({
      ref: start?.ref,
      executor: start?.executor,
      coordinator: cluster.incarnation,
      ms: 300,
    });
    expect((end?.at ?? 0) - (start?.at ?? 0)).toBe(300);
    expect(seen).toMatchObject({ lost: 0, next: next + 4 });
    expect((await events({ after: seen.next })).events).toEqual([]);
  });

  it('waits for the next event, and at most as long as it said', async () => {
    const { world, cluster, observer, events } = await scene('a');
    const { next } = await events();
    const began = world.clock.now();
    expect((await events({ after: next, wait: 2_000 })).events).toEqual([]);
    expect(world.clock.now() - began).toBeGreaterThanOrEqual(2_000);
    const held = observer.events({ after: next, wait: 10_000 });
    await world.clock.pass(6_000);
    const asked = world.clock.now();
    await world.run(cluster.call('answer'));
    expect((await world.run(held)).answers[0]?.value.events.map(inWords)).toEqual(['start answer', 'end answer']);
    expect(world.clock.now() - asked).toBeLessThan(500);
  });

  it('has one held question at a time: the next one ends the wait', async () => {
    const { world, observer, events } = await scene('a');
    const { next } = await events();
    const first = observer.events({ after: next, wait: 10_000 });
    await world.clock.pass(100);
    const second = observer.events({ after: next, wait: 1_000 });
    const began = world.clock.now();
    await world.run(first);
    expect(world.clock.now() - began).toBeLessThan(100);
    await world.run(second);
  });

  it('is told how many events it has missed when it has not asked for long', async () => {
    const { world, cluster, events } = await scene('a');
    const { next } = await events();
    await world.run(cluster.call('answer'));
    await world.clock.pass(31_000);
    expect(await events({ after: next })).toMatchObject({ events: [], lost: 2, next: next + 2 });
  });

  it('gets everything that a restarted node remembers', async () => {
    const { world, cluster, events } = await scene('a');
    await events();
    await world.run(cluster.call('answer'));
    expect((await events({ after: 1_000_000 })).events.map(inWords)).toEqual(['start answer', 'end answer']);
  });

  it('sees how long a stream has waited for its reader', async () => {
    const { world, cluster, observer, events } = await scene('a');
    const { next } = await events();
    const rows = cluster.stream('count', { count: 20_000 });
    await world.run(rows.next());
    await world.clock.pass(1_000);
    const { answers } = await world.run(observer.jobs({ sort: 'open' }));
    const [job] = answers[0]?.value.jobs ?? [];
    expect(job).toMatchObject({ job: 'count', state: 'parked', window: { rows: 4_096 } });
    expect(job?.open?.rows).toBeGreaterThan(0);
    expect(job?.parked).toBeGreaterThanOrEqual(900);
    for (let row = 0; row < 5_000; row += 1) await world.run(rows.next());
    await world.run(rows.return());
    const parked = (await events({ after: next })).events.find(({ is }) => is === 'parked');
    expect(parked).toMatchObject({ job: 'count', ref: job?.ref });
    expect(parked?.ms).toBeGreaterThanOrEqual(900);
  });

  it('is told of a stream without unread rows before other jobs', async () => {
    const { world, cluster, observer } = await scene('a');
    void cluster.call('hang').catch(() => undefined);
    await world.clock.pass(10);
    const row = cluster.stream('slowly').next();
    await world.clock.pass(10);
    const { answers } = await world.run(observer.jobs({ sort: 'open', limit: 1 }));
    expect(answers[0]?.value).toMatchObject({ jobs: [{ job: 'slowly', open: { bytes: 0 } }], more: 1 });
    await world.run(row);
  });

  it('sees who ended a job early, and how long nothing was left of it', async () => {
    const { world, cluster, events } = await scene('a');
    const { next } = await events();
    const call = cluster.call('deaf').catch(() => undefined);
    await world.clock.pass(500);
    const { clock, entropy, network: transport } = world;
    const nodes = Array.from(world.nodes.values(), ({ address }) => address);
    const operator = operate({ nodes, secret, role: 'operator', id: 'ann', seams: { clock, entropy, transport } });
    await world.run(operator.kill({ coordinator: cluster.incarnation }));
    await world.run(call);
    const [, order, end] = (await events({ after: next })).events;
    expect(order).toMatchObject({ is: 'operator', code: 'kill', cause: 'ann' });
    expect(end).toMatchObject({ is: 'end', job: 'deaf', code: 'killed', cause: 'operator ann' });
    expect(end?.dying).toBeGreaterThanOrEqual(250);
  });

  it('sees how long the clean-up after a lost service took', async () => {
    const { world, cluster, events } = await scene('a');
    const { next } = await events();
    void cluster.call('hang').catch(() => undefined);
    await world.clock.pass(500);
    world.killCoordinator();
    await world.clock.pass(1_000);
    const clean = (await events({ after: next })).events.find(({ is }) => is === 'clean');
    expect(clean).toMatchObject({ coordinator: cluster.incarnation, jobs: 1 });
    expect(clean?.ms).toBeLessThan(1_000);
  });

  it('gets sums in place of thousands of short jobs', async () => {
    const { world, cluster, events } = await scene('a');
    const { next } = await events();
    const parts = Array.from({ length: 3_000 }, (_, i) => i);
    await world.run(Promise.all(parts.map((i) => cluster.call('answer', i))));
    await world.clock.pass(200);
    const all: NodeEvent[] = [];
    for (let after = next; ;) {
      const answer = await events({ after });
      if (answer.events.length === 0) break;
      all.push(...answer.events);
      after = answer.next;
    }
    const ends = all.filter(({ is }) => is === 'end').length;
    const summed = all.reduce((sum, { is, jobs = 0 }) => sum + (is === 'share' ? jobs : 0), 0);
    expect(ends + summed).toBe(3_000);
    expect(summed).toBeGreaterThan(1_000);
  });
});

describe('An observer', () => {
  it('sees failures of the same kind as one, with a count and an example', async () => {
    const { world, cluster, observer } = await scene('a');
    for (let i = 0; i < 3; i += 1) await world.failure(cluster.call('throws'));
    await world.failure(cluster.call('nobody', undefined, { node: 'a' }));
    await world.clock.pass(1_000);
    const { answers } = await world.run(observer.failures());
    const [last, first] = answers[0]?.value.failures ?? [];
    const known = first?.job === 'throws' ? first : last;
    expect(known).toMatchObject({ job: 'throws', code: 'job_failed', text: 'boom', count: 3 });
    expect(known?.example.ref).toMatch(cluster.incarnation);
  });

  it('sees executors with their jobs, and the counts of jobs that have ended', async () => {
    const { world, cluster, observer } = await scene('a');
    await world.run(cluster.call('answer'));
    await world.failure(cluster.call('throws'));
    void cluster.call('hang').catch(() => undefined);
    await world.clock.pass(100);
    const { answers } = await world.run(observer.executors());
    expect(answers[0]?.value.executors).toMatchObject([{ state: 'busy', jobs: 1 }]);
    const nodes = await world.run(observer.nodes());
    expect(nodes.answers[0]?.value).toMatchObject({
      troubles: [],
      ended: { done: 1, failed: 1 },
      executors: { busy: 1 },
      slots: { default: 64 },
    });
  });

  it('asks only the nodes that it names, even if others cannot be reached', async () => {
    const { world, observer } = await scene('a', 'b');
    await world.run(observer.nodes());
    await world.nodes.get('b')?.crash();
    const began = world.clock.now();
    const { answers, failures } = await world.run(observer.tree({ only: ['a'] }));
    expect([answers.map(({ node }) => node), failures]).toEqual([['a'], []]);
    expect(world.clock.now() - began).toBeLessThan(100);
  });

  it.each([
    [{ wait: 10_001 }, /"wait" must be an integer from 0 to 10000/],
    [{ limit: 0 }, /"limit" must be an integer from 1 to 4096/],
    [{ after: -1 }, /"after" must be/],
  ])('is told what is wrong with a question for events (%#)', async (question, sentence) => {
    const { world, observer } = await scene('a');
    const { failures } = await world.run(observer.events(question));
    expect(failures[0]?.error.text).toMatch(sentence);
  });
});
