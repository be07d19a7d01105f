import type { Constants } from '@muster/rexi';
import { ClusterError, constants, newIdentity } from '@muster/rexi';
import { seededEntropy, Stoppable, virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import type { FromGuardian, ToGuardian } from './pipe.ts';
import type { GuardianEvents } from './guardian-supervisor.ts';
import { GuardianSupervisor } from './guardian-supervisor.ts';

const table = constants({ block: 10 });
const a = 'ws://a:1';

/** A simulated guardian process. */
class Played {
  readonly told: ToGuardian[] = [];
  readonly events: GuardianEvents;
  killed = false;
  /** A stopped guardian answers nothing. Lines to it wait in its pipe. */
  stopped = false;
  #left: () => void = () => undefined;
  readonly gone: Promise<void> = new Promise((resolve) => (this.#left = resolve));

  constructor(events: GuardianEvents) {
    this.events = events;
  }

  send(message: ToGuardian): void {
    this.told.push(message);
    if (message.do === 'beat' && !this.stopped) this.say({ is: 'alive' });
  }

  /** SIGKILL: it exits when the test decides. */
  kill(): Promise<void> {
    this.killed = true;
    return this.gone;
  }

  say(...lines: FromGuardian[]): void {
    for (const line of lines) this.events.said(line);
  }

  register(): void {
    const blocks = this.told.filter((one) => one.do === 'block');
    this.say({ is: 'registered', to: blocks.at(-1)?.to ?? 0 });
  }

  exit(why?: ClusterError): void {
    this.events.exited(why);
    this.#left();
  }

  words(): string[] {
    return this.told.map((one) =>
      Object.entries(one)
        .filter(([key]) => ['do', 'to', 'number', 'address', 'session'].includes(key))
        .map(([, value]) => String(value))
        .join(' '),
    );
  }
}

class World {
  readonly clock = virtualClock();
  readonly process = new Stoppable(this.clock);
  readonly guardians: Played[] = [];
  readonly over: string[] = [];
  readonly supervisor: GuardianSupervisor;

  constructor(changes: Partial<Constants> = {}) {
    this.supervisor = new GuardianSupervisor({
      clock: this.process.clock,
      constants: { ...table, ...changes },
      identity: newIdentity('coordinator', 'c', seededEntropy('guardianship')),
      secret: Buffer.from('a secret of some length'),
      spawn: (events) => {
        const played = new Played(events);
        this.guardians.push(played);
        return played;
      },
      fenced: (_why, error) => void this.over.push(error.code),
    });
  }

  get guardian(): Played {
    return this.guardians.at(-1) as Played;
  }

  /** The state of a promise at the end of this turn. */
  async watch(promise: Promise<unknown>): Promise<string[]> {
    const seen: string[] = [];
    promise.then(
      (value) => seen.push(`done ${String(value)}`),
      (error: unknown) => seen.push(`failed ${(error as { code?: string }).code}`),
    );
    await this.clock.settle();
    return seen;
  }
}

describe('GuardianSupervisor', () => {
  it("sends the coordinator's identity and requests the first block of counters early", () => {
    const { guardian } = new World();
    expect(guardian.words()).toEqual(['begin 1', 'block 10']);
  });

  it('delays a cast until its counters are registered', async () => {
    const { supervisor, guardian, clock, watch } = bound(new World());
    expect(supervisor.has(1)).toBe(false);
    const reserved = await watch(supervisor.reserve(3));
    await clock.pass(1_000);
    expect(reserved).toEqual([]);
    guardian.register();
    await clock.settle();
    expect(reserved).toEqual(['done undefined']);
    expect([supervisor.take(), supervisor.take(), supervisor.take()]).toEqual([1, 2, 3]);
  });

  it('requests the next block before the last one is used up', () => {
    const { supervisor, guardian } = new World();
    guardian.register();
    for (let counter = 1; counter <= 5; counter += 1) supervisor.take();
    expect(guardian.words().slice(2)).toEqual(['block 20']);
    expect([supervisor.has(5), supervisor.has(6)]).toEqual([true, false]);
    guardian.register();
    expect(supervisor.has(15)).toBe(true);
  });

  it('requests a larger block for a large scatter', async () => {
    const { supervisor, guardian, clock, watch } = bound(new World());
    guardian.register();
    const reserved = await watch(supervisor.reserve(100));
    expect(reserved).toEqual([]);
    guardian.register();
    await clock.settle();
    expect(reserved).toEqual(['done undefined']);
    expect(supervisor.has(100)).toBe(true);
  });

  it('resolves `guard` when the node is linked, and at once afterwards', async () => {
    const { supervisor, guardian, clock, watch } = bound(new World());
    const guarded = await watch(supervisor.guard(a, 'w1'));
    expect(guarded).toEqual([]);
    guardian.say({ is: 'linked', address: a });
    await clock.settle();
    expect(guarded).toEqual(['done undefined']);
    expect(await watch(supervisor.guard(a, 'w1'))).toEqual(['done undefined']);
  });

  it('rule 9: reports a given-up session, and returns the newest echoed timestamp', async () => {
    const { supervisor, guardian, clock, watch } = bound(new World());
    supervisor.vouch(a, 3, 6_000);
    const ended = await watch(supervisor.giveUp(a, 3));
    expect(guardian.words().slice(2)).toEqual([`session ${a} 3`, `end ${a} 3`]);
    guardian.say({ is: 'ended', address: a, session: 3, stamp: 77 });
    await clock.settle();
    expect(ended).toEqual(['done 77']);
    expect(await watch(supervisor.giveUp(a, 3))).toEqual(['done 0']);
  });

  it('sends a sign of life at each heartbeat interval', async () => {
    const { guardian, clock } = new World();
    await clock.pass(3_000);
    expect(guardian.words().filter((line) => line === 'beat')).toHaveLength(3);
  });

  it('sends nothing after the release, and rejects later calls', async () => {
    const { supervisor, guardian, clock, watch } = bound(new World());
    const reserved = await watch(supervisor.reserve(1));
    supervisor.release();
    await clock.pass(10_000);
    expect(guardian.words().slice(2)).toEqual(['release']);
    expect(reserved).toEqual(['failed closed']);
    expect(await watch(supervisor.reserve(1))).toEqual(['failed closed']);
    guardian.exit();
    expect(guardian.killed).toBe(false);
  });

  it('resolves `gone` after the release when the guardian has exited', async () => {
    const { supervisor, guardian, clock, watch } = bound(new World());
    supervisor.release();
    const gone = await watch(supervisor.gone());
    await clock.pass(table.kill - 1);
    expect(gone).toEqual([]);
    guardian.exit();
    await clock.pass(table.kill);
    expect([gone, guardian.killed]).toEqual([['done undefined'], false]);
    expect(await watch(supervisor.gone())).toEqual(['done undefined']);
  });

  it('kills a released guardian without work that does not exit within K', async () => {
    const { supervisor, guardian, clock, watch } = bound(new World());
    supervisor.release();
    const gone = await watch(supervisor.gone());
    await clock.pass(table.kill);
    expect([gone, guardian.killed]).toEqual([['done undefined'], true]);
  });
});

describe('After the death of a guardian', () => {
  it('the next one gets a higher number and learns nodes, sessions and block before anything is cast', () => {
    const world = new World();
    const { supervisor, guardian: first } = world;
    first.register();
    void supervisor.guard(a, 'w1');
    first.say({ is: 'linked', address: a });
    supervisor.vouch(a, 1, 6_000);
    first.exit();
    expect(world.guardian.words()).toEqual(['begin 2', `node ${a}`, `session ${a} 1`, 'block 10']);
    expect(supervisor.has(1)).toBe(false);
    world.guardian.register();
    expect(supervisor.has(1)).toBe(true);
    expect(supervisor.take()).toBe(1);
  });

  it('a pending link is reported by its successor', async () => {
    const world = new World();
    const guarded = await world.watch(world.supervisor.guard(a, 'w1'));
    world.guardian.exit();
    world.guardian.say({ is: 'linked', address: a });
    await world.clock.settle();
    expect(guarded).toEqual(['done undefined']);
  });

  it('pending ends of sessions resolve with an unknown timestamp', async () => {
    const world = new World();
    world.supervisor.vouch(a, 1, 6_000);
    const ended = await world.watch(world.supervisor.giveUp(a, 1));
    world.guardian.exit();
    await world.clock.settle();
    expect(ended).toEqual(['done Infinity']);
    expect(world.guardian.words()).not.toContain(`session ${a} 1`);
  });

  it('later ends of its sessions resolve with an unknown timestamp as well', async () => {
    const world = new World();
    world.supervisor.vouch(a, 1, 6_000);
    world.guardian.exit();
    const ended = await world.watch(world.supervisor.giveUp(a, 1));
    world.guardian.say({ is: 'ended', address: a, session: 1, stamp: 0 });
    await world.clock.settle();
    expect(ended).toEqual(['done Infinity']);
    world.supervisor.vouch(a, 2, 6_000);
    const next = await world.watch(world.supervisor.giveUp(a, 2));
    world.guardian.say({ is: 'ended', address: a, session: 2, stamp: 5 });
    await world.clock.settle();
    expect(next).toEqual(['done 5']);
  });

  it.each([
    ['fails', 3, new ClusterError('unavailable', 'The guardian exited with code 1.')],
    ['is killed', 10, undefined],
  ])('ends the incarnation if it %s again and again before it says anything', async (_, times, why) => {
    const world = new World({ heartbeat: 600_000 });
    const reserved = await world.watch(world.supervisor.reserve(1));
    for (let deaths = 1; deaths <= times; deaths += 1) {
      expect(world.over).toEqual([]);
      world.guardian.exit(why);
      await world.clock.settle();
      while (world.guardians.length === deaths && world.over.length === 0) await world.clock.pass(100);
    }
    expect(world.over).toEqual(['unavailable']);
    expect(reserved).toEqual(['failed unavailable']);
    expect(world.guardians).toHaveLength(times);
  });

  it('again and again is replaced later each time, and ends nothing that runs', async () => {
    const world = new World();
    const starts: number[] = [];
    for (let deaths = 0; deaths < 7; deaths += 1) {
      world.guardian.register();
      const before = world.clock.now();
      const count = world.guardians.length;
      world.guardian.exit();
      while (world.guardians.length === count) await world.clock.pass(500);
      starts.push(world.clock.now() - before);
    }
    expect(starts).toEqual([0, 0, 1_000, 2_000, 4_000, 8_000, 8_000]);
    expect(world.over).toEqual([]);
  });

  it('just before the release starts once more, to end what is left at the nodes', async () => {
    const world = new World();
    for (let deaths = 0; deaths < 3; deaths += 1) {
      world.guardian.register();
      world.guardian.exit();
    }
    expect(world.guardians).toHaveLength(3);
    world.supervisor.release();
    expect(world.guardians).toHaveLength(4);
    expect(world.guardian.words().at(-1)).toBe('release');
  });

  it('is replaced each time if that happens rarely', async () => {
    const world = new World();
    for (let deaths = 0; deaths < 6; deaths += 1) {
      world.guardian.register();
      world.guardian.exit();
      world.guardian.register();
      await world.clock.pass(31_000);
    }
    expect(world.over).toEqual([]);
  });

  it('is not replaced if it announces a fence, which ends the incarnation at once', async () => {
    const world = new World();
    const reserved = await world.watch(world.supervisor.reserve(1));
    world.guardian.say({ is: 'fencing', why: 'no sign of life' });
    await world.clock.settle();
    expect(world.over).toEqual(['fenced']);
    expect(reserved).toEqual(['failed fenced']);
    world.guardian.exit();
    expect(world.guardians).toHaveLength(1);
  });
});

describe('A guardian that does not answer', () => {
  it('is killed after C, and replaced after its exit', async () => {
    const world = new World();
    const first = world.guardian;
    first.stopped = true;
    await world.clock.pass(table.connect - 1);
    expect(first.killed).toBe(false);
    await world.clock.pass(1);
    expect(first.killed).toBe(true);
    await world.clock.pass(10_000);
    expect(world.guardians).toHaveLength(1);
    first.exit();
    expect(world.guardians).toHaveLength(2);
  });

  it('is detected without any request: C after its last sign of life', async () => {
    const world = new World();
    world.guardian.register();
    await world.clock.pass(20_000);
    expect(world.guardian.killed).toBe(false);
    world.guardian.stopped = true;
    await world.clock.pass(table.connect - 1);
    expect(world.guardian.killed).toBe(false);
    await world.clock.pass(1);
    expect(world.guardian.killed).toBe(true);
  });

  it('is not detected later because of new requests', async () => {
    const world = new World();
    world.guardian.register();
    world.guardian.stopped = true;
    for (let asked = 0; asked < 5; asked += 1) {
      void world.supervisor.guard(`ws://w${asked}:1`, 'w');
      await world.clock.pass(table.connect / 5);
    }
    expect(world.guardian.killed).toBe(true);
  });

  it('is not judged between two beats, however short C is', async () => {
    const world = new World({ connect: 100 });
    world.guardian.register();
    await world.clock.pass(20_000);
    expect(world.guardian.killed).toBe(false);
    world.guardian.stopped = true;
    await world.clock.pass(2 * table.heartbeat);
    expect(world.guardian.killed).toBe(true);
  });

  it('is kept if it answers and only cannot reach a node', async () => {
    const world = new World();
    void world.supervisor.guard(a, 'w1');
    world.guardian.register();
    await world.clock.pass(60_000);
    expect(world.guardian.killed).toBe(false);
  });

  it('rule 10: is not judged before its pipe was read, even if the timeout ended just before a stop', async () => {
    const world = new World();
    world.process.stop();
    await world.clock.pass(table.connect + 300);
    world.process.continue();
    world.guardian.register(); // Messages in the pipe are handled after the timers.
    await world.clock.pass(60_000);
    expect(world.guardian.killed).toBe(false);
  });

  it('rule 10: is not judged by a coordinator that was stopped and has not read its pipe', async () => {
    const world = new World();
    world.process.stop();
    await world.clock.pass(20_000);
    world.process.continue();
    expect(world.guardian.killed).toBe(false);
    world.guardian.register();
    await world.clock.pass(60_000);
    expect(world.guardian.killed).toBe(false);
  });
});

function bound(world: World): World & { watch: World['watch'] } {
  world.watch = world.watch.bind(world);
  return world;
}
