import { CloseCode, constants as tableOf, defaults } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import type { InProcessOptions } from '../../test/in-process.ts';
import { InProcess, jobsOf } from '../../test/in-process.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';
import type { ConnectOptions } from '../hub/connect-options.ts';

const { lease, vouch, kill, closedGrace } = defaults;

async function up(
  ids: readonly string[] = ['w1', 'w2'],
  options: Partial<ConnectOptions> & { world?: InProcessOptions } = {},
): Promise<{ world: InProcess; cluster: Cluster }> {
  const { world: settings, ...rest } = options;
  const world = new InProcess(settings);
  for (const id of ids) await world.node(id, jobsOf(id));
  return { world, cluster: await world.connect(rest) };
}

/** Starts an endless call at each node. Undefined: the call has not ended. */
/** Jobs that hang, one at each node. Without a retry, their callers learn of a lost session at once. */
async function hanging({ world, cluster }: { world: InProcess; cluster: Cluster }): Promise<string[]> {
  const ends: string[] = [];
  for (const node of world.nodes.keys())
    cluster
      .call('deaf', undefined, { node, retry: { down: 0 } })
      .catch((error: { code: string }) => ends.push(error.code));
  await world.clock.pass(100);
  expect(world.jobs).toHaveLength(2 * world.nodes.size); // Once in the job table and once in the executor.
  return ends;
}

/** Milliseconds until no job of the cluster is alive. */
async function untilNoJob(world: InProcess, most: number): Promise<number> {
  const began = world.clock.now();
  while (world.jobs.length > 0) {
    if (world.clock.now() - began > most) throw new Error(`Jobs live after ${most} ms: ${world.jobs.join(', ')}.`);
    await world.clock.pass(10);
  }
  return world.clock.now() - began;
}

describe('If a coordinator is killed', () => {
  it('its guardian fences all its jobs and exits', async () => {
    const bench = await up();
    await hanging(bench);
    bench.world.killCoordinator();
    expect(await untilNoJob(bench.world, 1_000)).toBeLessThan(defaults.killGrace + 100);
    await bench.world.clock.pass(2_000);
    expect(bench.world.guardians.all.map(({ exit }) => exit)).toEqual([0]);
  });

  it('the nodes refuse its incarnation from then on', async () => {
    const bench = await up(['w1']);
    await hanging(bench);
    bench.world.killCoordinator();
    await bench.world.clock.pass(1_000);
    const stats = bench.world.everyNode[0]?.agent.links;
    expect(stats).toEqual({});
  });

  it('and its guardian as well, no job is left 1 s after the links were closed', async () => {
    const bench = await up();
    await hanging(bench);
    bench.world.killCoordinator();
    for (const guardian of bench.world.guardians.alive) void guardian.kill();
    const passed = await untilNoJob(bench.world, 2_000);
    expect(passed).toBeGreaterThanOrEqual(closedGrace);
    expect(passed).toBeLessThanOrEqual(closedGrace + kill);
  });

  it('rule 8: with its whole machine, no job is left after one lease and a kill', async () => {
    const bench = await up();
    await hanging(bench);
    bench.world.loseMachine();
    const passed = await untilNoJob(bench.world, lease + kill);
    expect(passed).toBeGreaterThan(lease - 1_500);
  });
});

describe('If a coordinator stalls', () => {
  it('for less than V, nothing is lost and its work continues', async () => {
    const bench = await up();
    const { world, cluster } = bench;
    const ends = await hanging(bench);
    const slow = world.run(cluster.call('slow', 1_000));
    await world.clock.pass(100);
    world.process.stop();
    await world.clock.pass(20_000);
    expect(world.jobs.length).toBeGreaterThan(0);
    world.process.continue();
    expect(['w1', 'w2']).toContain(await slow);
    expect(ends).toEqual([]);
    await world.run(cluster.close());
    expect(world.guardians.all).toHaveLength(1);
  });

  it('rule 10: nothing is lost even if the stall ends just after a timer was due', async () => {
    const { world, cluster } = await up();
    for (let begin = 0; begin < 7_000; begin += 700) {
      await world.clock.pass(begin);
      world.process.stop();
      await world.clock.pass(6_700);
      world.process.continue();
      await world.clock.settle();
      expect(cluster.nodes().map(({ state }) => state)).toEqual(['up', 'up']);
    }
    expect(world.guardians.all).toHaveLength(1);
    await world.run(cluster.close());
  });

  it('rule 10: it casts nothing new until its nodes have shown that they still have the session', async () => {
    const { world, cluster } = await up();
    const states = (): string[] => cluster.nodes().map(({ state }) => state);
    world.process.stop();
    await world.clock.pass(10_000);
    world.process.continue();
    expect(states()).toEqual(['suspect', 'suspect']);
    expect(await world.run(cluster.call('answer'))).toBe(42);
    expect(states()).toEqual(['up', 'up']);
    await world.run(cluster.close());
  });

  it('rule 10: it does not blame others for its own silence', async () => {
    const bench = await up();
    const { world, cluster } = bench;
    const silent = world.failure(cluster.call('hang', undefined, { messageTimeout: 3_000, node: 'w1' }));
    const pinging = world.run(cluster.call('pinging', undefined, { messageTimeout: 3_000, node: 'w2' }));
    await world.clock.pass(100);
    world.process.stop();
    await world.clock.pass(15_000);
    world.process.continue();
    await world.clock.settle();
    expect(cluster.nodes().map(({ state }) => state)).toEqual(['up', 'up']);
    expect(await pinging).toBe('awake');
    expect(await silent).toBe('timeout message');
    await world.run(cluster.close());
  });

  it('for more than V, a request that it makes before it has heard of its end begins in the next incarnation', async () => {
    const { world, cluster } = await up();
    const before = cluster.incarnation;
    const answers: Promise<unknown>[] = [];
    world.process.clock.after(1, () => answers.push(cluster.call('answer'), cluster.scatter('count').toArray()));
    world.process.stop();
    await world.clock.pass(vouch + 2_000 + kill);
    world.process.continue();
    expect(answers).toHaveLength(2);
    expect(await world.run(Promise.all(answers))).toEqual([42, expect.any(Array)]);
    expect(cluster.incarnation).not.toBe(before);
    await world.run(cluster.close());
  });

  it('for more than V, every request fails with `fenced` and the next one starts a new incarnation', async () => {
    const bench = await up();
    const { world, cluster } = bench;
    const ends = await hanging(bench);
    const stream = world.failure(cluster.scatter('endless').toArray());
    await world.clock.pass(100);
    const before = cluster.incarnation;
    const fenced: string[] = [];
    cluster.on('fenced', (why) => fenced.push(why));
    world.process.stop();
    await world.clock.pass(vouch + 2_000 + kill);
    expect(world.jobs).toEqual([]);
    world.process.continue();
    await world.clock.pass(1_000);
    expect(ends).toEqual(['fenced', 'fenced']);
    expect(await stream).toBe('fenced');
    expect(fenced).toHaveLength(1);
    expect(await world.run(cluster.call('answer'))).toBe(42);
    expect(cluster.incarnation).not.toBe(before);
    expect(await world.run(cluster.scatter('count').toArray())).toHaveLength(6);
    await world.run(cluster.close());
    await world.clock.pass(10_000);
    expect(world.guardians.alive).toEqual([]);
    expect(world.jobs).toEqual([]);
  });
});

describe('If a guardian is killed', () => {
  it('a new one replaces it and nothing is lost', async () => {
    const bench = await up();
    const { world, cluster } = bench;
    const ends = await hanging(bench);
    void world.guardians.alive[0]?.kill();
    await world.clock.pass(20_000);
    expect(ends).toEqual([]);
    expect(world.guardians.all.map(({ exit }) => exit)).toEqual(['SIGKILL', undefined]);
    expect(await world.run(cluster.call('answer'))).toBe(42);
    world.killCoordinator();
    expect(await untilNoJob(world, 1_000)).toBeLessThan(defaults.killGrace + 100);
    expect(new Set(world.guardians.all.map(({ told }) => (told[0]?.do === 'begin' ? told[0].number : 0)))).toEqual(
      new Set([1, 2]),
    );
  });

  it('again and again ends nothing that runs, and new requests are served', async () => {
    const { world, cluster } = await up();
    const slow = cluster.call('slow', 5_000);
    await world.clock.pass(100);
    for (let deaths = 0; deaths < 5; deaths += 1) {
      void world.guardians.alive[0]?.kill();
      await world.clock.pass(100);
    }
    expect(await world.run(cluster.call('answer'))).toBe(42);
    await world.run(slow);
    expect(world.started).toHaveLength(2);
    await world.run(cluster.close());
  });

  it('just before its coordinator, no job is left', async () => {
    const bench = await up();
    await hanging(bench);
    const [guardian] = bench.world.guardians.alive;
    void guardian?.kill();
    bench.world.killCoordinator();
    expect(await untilNoJob(bench.world, closedGrace + kill)).toBeLessThanOrEqual(closedGrace + kill);
  });
});

describe('If a node closes a link with a reason', () => {
  it('rule 9: every reference gets `down`, and the node is dialled again', async () => {
    const bench = await up();
    const { world, cluster } = bench;
    const ends = await hanging(bench);
    const states: string[] = [];
    cluster.on('node', ({ id, state }) => id === 'w1' && states.push(state));
    const [link] = world.links.coordinator;
    link?.close(CloseCode.normal, 'enough');
    await world.clock.pass(1_000);
    expect(ends).toEqual(['down']);
    expect(states).toEqual(['dialling', 'opening', 'up']);
    expect(world.everyNode[0]?.jobs).toEqual([]);
    expect(world.everyNode[1]?.jobs).toHaveLength(2);
    expect(await world.run(cluster.call('who', undefined, { node: 'w1' }))).toBe('w1');
    await world.run(cluster.close());
  });

  it('rule 8: the old session has no job left when the new one is accepted', async () => {
    const world = new InProcess();
    await world.node('w1', jobsOf('w1'), { executors: { dies: 400 } });
    const cluster = await world.connect();
    await hanging({ world, cluster });
    const atAccept: number[] = [];
    cluster.on('node', ({ state }) => state === 'up' && atAccept.push(world.jobs.length));
    for (const link of world.links.coordinator) link.close(CloseCode.normal, 'enough');
    await world.clock.pass(2_000);
    expect(atAccept).toEqual([0]);
    await world.run(cluster.close());
  });
});

describe('If a link is cut', () => {
  it('rule 19: another link replaces it and nothing ends', async () => {
    const bench = await up();
    const { world, cluster } = bench;
    const ends = await hanging(bench);
    const states: string[] = [];
    cluster.on('node', ({ id, state }) => id === 'w1' && states.push(state));
    const [link] = world.links.coordinator;
    link?.abort('cut');
    await world.clock.pass(1_000);
    expect(states).toEqual(['suspect', 'up']);
    await world.clock.pass(30_000);
    expect(ends).toEqual([]);
    expect(world.everyNode.map(({ jobs }) => jobs.length)).toEqual([2, 2]);
    expect(await world.run(cluster.call('who', undefined, { node: 'w1' }))).toBe('w1');
    await world.run(cluster.close());
  });

  it('rule 19: half-open, the silence is detected, the node is suspect after three heartbeats, and nothing ends', async () => {
    const bench = await up();
    const { world, cluster } = bench;
    const ends = await hanging(bench);
    world.silence('coordinator');
    const began = world.clock.now();
    const states: string[] = [];
    cluster.on('node', ({ id, state }) => id === 'w1' && states.push(`${state} ${world.clock.now() - began > 2_000}`));
    await world.clock.pass(5_000);
    expect(states).toEqual(['suspect true', 'up true']);
    await world.clock.pass(30_000);
    expect(ends).toEqual([]);
    await world.run(cluster.close());
  });

  it('rule 3: kills are sent before pending casts, and deadlines still apply', async () => {
    const bench = await up(['w1']);
    const { world, cluster } = bench;
    const aborted = new AbortController();
    const calls = [
      world.failure(cluster.call('deaf', undefined, { signal: aborted.signal })),
      world.failure(cluster.call('deaf', undefined, { timeout: 3_000 })),
    ];
    await world.clock.pass(100);
    world.cutCoordinatorOff();
    for (const link of world.links.coordinator) link.abort('cut');
    await world.clock.pass(500);
    aborted.abort('not wanted');
    await world.clock.pass(3_000);
    expect(await Promise.all(calls)).toEqual(['cancelled', 'deadline']);
    world.cutOff.clear();
    expect(await untilNoJob(world, 3_000)).toBeLessThan(3_000);
    expect(world.everyNode[0]?.executors.started).toHaveLength(2);
    await world.run(cluster.close());
  });

  it('rule 19: the next link uses another address of the node if the first does not answer', async () => {
    const world = new InProcess();
    const { address } = await world.node('w1', jobsOf('w1'));
    const other = 'ws://w1.other:1';
    world.aliases.set(other, address);
    const cluster = await world.connect({ nodes: [[address, other]] });
    const ends: string[] = [];
    cluster.call('deaf').catch((error: { code: string }) => ends.push(error.code));
    await world.clock.pass(100);
    world.cutOff.add(address);
    for (let times = 0; times < 2; times += 1) {
      for (const link of world.links.coordinator) link.abort('cut');
      await world.clock.pass(6_000);
      expect(await world.run(cluster.call('who'))).toBe('w1');
    }
    expect(ends).toEqual([]);
    expect(cluster.nodes()).toHaveLength(1);
    await world.run(cluster.close());
  });

  it('rule 9: for good, its jobs get `down` within the bound and are dead by then', async () => {
    const bench = await up();
    const { world, cluster } = bench;
    const ends = await hanging(bench);
    world.cutCoordinatorOff();
    const bound = 1.1 * lease + kill;
    let suspect = 0;
    let down = 0;
    const began = world.clock.now();
    cluster.on('node', ({ state }) => {
      if (state === 'suspect' && suspect === 0) suspect = world.clock.now() - began;
      if (state === 'dialling' && down === 0) down = world.clock.now() - began;
    });
    await world.clock.pass(8_000);
    world.cutOff.clear();
    await world.clock.pass(12_000);
    expect(suspect).toBeGreaterThan(2_000);
    expect(suspect).toBeLessThanOrEqual(5_000);
    expect(down).toBeGreaterThan(suspect);
    expect(down).toBeLessThanOrEqual(bound + 1_000);
    expect(ends).toEqual(['down', 'down']);
    expect(world.jobs).toEqual([]);
    expect(cluster.nodes().map(({ state }) => state)).toEqual(['up', 'up']);
    await world.run(cluster.close());
  });

  it('rule 10: a suspect node gets no new casts and keeps its jobs', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const running = world.run(cluster.call('slow', 60_000, { node: 'w2' }));
    await world.clock.pass(100);
    const [first] = world.links.coordinator;
    world.cutOff.add(world.nodes.get('w1')?.address ?? '');
    first?.lose(600_000);
    await world.clock.pass(4_500);
    expect(cluster.nodes().map(({ state }) => state)).toEqual(['suspect', 'up']);
    for (let calls = 0; calls < 4; calls += 1) expect(await world.run(cluster.call('who'))).toBe('w2');
    expect(await running).toBe('w2');
    await world.run(cluster.close());
  });

  it('between guardian and node, jobs are not affected and the guardian dials again', async () => {
    const bench = await up();
    const { world, cluster } = bench;
    const ends = await hanging(bench);
    for (const link of world.links.guardian) link.abort('cut');
    await world.clock.pass(10_000);
    expect(ends).toEqual([]);
    world.killCoordinator();
    expect(await untilNoJob(world, 1_000)).toBeLessThan(defaults.killGrace + 100);
    expect(cluster.nodes()).toHaveLength(2);
  });
});

describe('If a node reads nothing for a while', () => {
  it('casts to it are queued up to a limit and arrive in order, and the queue length is visible', async () => {
    const constants = { inFlight: 40_000, inFlightMax: 40_000, bodyQueue: 60_000 };
    const { world, cluster } = await up(['w1'], { world: { constants } });
    world.silence('coordinator');
    const call = (n: number) => world.failure(cluster.call('answer', { n, bytes: Buffer.alloc(30_000) }));
    const first = [1, 2, 3, 4].map(call);
    await world.clock.pass(1_500);
    expect(cluster.nodes()[0]?.queued).toBeGreaterThan(60_000);
    expect(await Promise.all([5, 6].map(call))).toEqual(['overloaded', 'overloaded']);
    expect(await Promise.all(first)).toEqual(first.map(() => 'done: [object Object]'));
    expect(world.started.map((ref) => Number(ref.split('-')[1]))).toEqual([1, 2, 3, 4]);
    expect(cluster.nodes()[0]?.queued).toBe(0);
    expect(await call(7)).toBe('done: [object Object]');
  });
});

describe('whenSurelyDead', () => {
  const refs = ({ world }: { world: InProcess }): string[] =>
    world.everyNode.flatMap(({ executors }) => executors.started.map(({ ref }) => ref));

  it('Waiting for the end of a job', async () => {
    const world = new InProcess();
    await world.node('w1', jobsOf('w1'), { executors: { dies: 400 } });
    const cluster = await world.connect();
    const abort = new AbortController();
    const call = world.failure(cluster.call('deaf', undefined, { signal: abort.signal }));
    await world.clock.pass(100);
    let alive = -1;
    const dead = cluster.whenSurelyDead(refs({ world })[0] ?? '').then(() => (alive = world.jobs.length));
    await world.clock.pass(5_000);
    expect(alive).toBe(-1);
    abort.abort();
    expect(await call).toBe('cancelled');
    expect(alive).toBe(-1);
    await world.run(dead);
    expect(alive).toBe(0);
    await world.run(cluster.close());
  });

  it('takes until the bound if the session is lost and nobody confirms the end', async () => {
    const bench = await up(['w1']);
    const { world, cluster } = bench;
    const ends = await hanging(bench);
    const [ref = ''] = refs(bench);
    world.cutCoordinatorOff();
    world.silence('guardian');
    const began = world.clock.now();
    await world.run(cluster.whenSurelyDead(ref));
    expect(ends).toEqual(['down']);
    expect(world.jobs).toEqual([]);
    expect(world.clock.now() - began).toBeLessThanOrEqual(2 * (1.1 * lease + kill) + 1_000);
    await world.run(cluster.close());
  });

  it('returns at once for an old job, and rejects a foreign reference', async () => {
    const { world, cluster } = await up(['w1']);
    await world.run(cluster.call('answer'));
    const began = world.clock.now();
    await world.run(cluster.whenSurelyDead(refs({ world })[0] ?? ''));
    expect(world.clock.now() - began).toBeLessThan(50);
    expect(await world.failure(cluster.whenSurelyDead('0123456789abcdef-1'))).toBe('bad_options');
    expect(await world.failure(cluster.whenSurelyDead('nonsense'))).toBe('bad_options');
    await world.run(cluster.close());
  });
});

describe('If a worker node restarts', () => {
  it('at the same address, old references get `down` and new casts run there', async () => {
    const bench = await up(['w1']);
    const { world, cluster } = bench;
    const ends = await hanging(bench);
    const listen = world.everyNode[0]?.address ?? '';
    await world.run(world.nodes.get('w1')?.crash() ?? Promise.resolve());
    await world.node('w1', jobsOf('w1'), { listen });
    await world.clock.pass(2_000);
    expect(ends).toEqual(['down']);
    expect(await world.run(cluster.call('answer'))).toBe(42);
    expect(world.everyNode[1]?.executors.started).toHaveLength(1);
    await world.run(cluster.close());
  });

  it('in a loop under load, no reference starts twice and none is lost', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const listen = world.everyNode[0]?.address ?? '';
    const answers: string[] = [];
    const calls = Array.from({ length: 60 }, async (_, i) => {
      await new Promise<void>((resolve) => world.clock.after(i * 50, resolve));
      answers.push(await cluster.call('slow', 100).then(String, (error: { code: string }) => error.code));
    });
    for (let restarts = 0; restarts < 5; restarts += 1) {
      await world.clock.pass(500);
      await world.run(world.nodes.get('w1')?.crash() ?? Promise.resolve());
      await world.node('w1', jobsOf('w1'), { listen });
    }
    await world.run(Promise.all(calls));
    expect(answers).toHaveLength(60);
    expect(answers.every((answer) => /^(w[12]|down)$/.test(answer))).toBe(true);
    expect(new Set(world.started).size).toBe(world.started.length);
    await world.run(cluster.close());
    await world.clock.pass(20_000);
    expect(world.jobs).toEqual([]);
  });
});

describe('A kill that overtakes its cast', () => {
  it('rule 3: prevents the job from running', async () => {
    // Casts are body frames, which wait for acks. Kills are control frames, which do not.
    const { world, cluster } = await up(['w1'], { world: { latency: 20 } });
    const bulk = cluster.call('answer', Buffer.alloc(2_000_000)).then(
      () => 'big',
      () => 'failed',
    );
    await world.clock.pass(1);
    const stop = new AbortController();
    const call = world.failure(cluster.call('hang', undefined, { signal: stop.signal }));
    await world.clock.pass(1);
    stop.abort();
    expect(await call).toBe('cancelled');
    expect(await world.run(bulk)).toBe('big');
    await world.clock.pass(1_000);
    expect(world.started).toHaveLength(1);
    expect(world.everyNode[0]?.agent.jobs.table.tombstones).toBe(0);
    expect(world.everyNode[0]?.agent.jobs.exits.failures.list).toEqual([]);
    await world.run(cluster.close());
  });
});

describe('Without any reachable node', () => {
  it('connect fails after C and lists each problem', async () => {
    const world = new InProcess();
    const cluster = world.handle({ nodes: ['ws://nobody.test:1'] });
    const began = world.clock.now();
    expect(await world.failure(cluster.whenUp(1))).toBe('unreachable');
    expect(world.clock.now() - began).toBeLessThanOrEqual(tableOf().connect + 100);
    await world.run(cluster.close());
  });
});
