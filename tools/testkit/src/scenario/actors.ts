// The simulation's scenario `actors`: callers message, monitor and link a few actors that crash and go idle.
import { Caller } from './request.ts';
import type { CoordinatorRun } from './workload.ts';

const kinds = { add: 8, look: 3, hang: 0.7, throws: 0.7, dies: 0.7 };
type Kind = keyof typeof kinds;

/** The possible ends of each message without faults. All callers of an actor are affected by its crashes and moves. */
const shared = ['executor_lost', 'unavailable', 'overloaded', 'maintenance'];
const expected: Readonly<Record<Kind, readonly string[]>> = {
  add: ['complete', ...shared],
  look: ['complete', ...shared],
  hang: ['cancelled', ...shared],
  throws: ['job_failed', ...shared],
  dies: shared,
};

const keys = ['a', 'b', 'c'];
/** Two actors that are sometimes linked. */
const pair = ['d', 'e'] as const;

/** Average time between two bursts of messages, in ms. */
const every = 500;

/** A few actors that get bursts of messages, crash, and are idle for a while. */
export function actors(life: CoordinatorRun): void {
  const { coordinator, random, open } = life;
  const caller = new Caller(coordinator.process, life.note);
  const ask = (kind = random.weighed(kinds), key = random.pick(keys)): void => {
    const actor = coordinator.cluster.actor('tally', key);
    const stop = new AbortController();
    if (kind === 'hang') coordinator.process.clock.after(random.between(1, 1_500), () => stop.abort());
    const asked = { request: life.next(), kind, job: `tally.${kind}`, parts: 1, count: 1, expected: expected[kind] };
    void caller.call(asked, () => actor.call(kind, random.pick([1, 20, 200]), { signal: stop.signal }));
  };
  /** Monitors an actor until it ends, or for a while. */
  const watch = async (): Promise<void> => {
    const monitor = coordinator.cluster.actor('tally', random.pick(keys)).monitor();
    const number = life.next();
    life.note('monitored', { monitor: number });
    if (random.chance(0.3)) coordinator.process.clock.after(random.between(1, 3_000), () => void monitor.close());
    const { reason } = await monitor.down;
    life.note('monitor-told', { monitor: number, reason });
  };
  const own = random.fork('links');
  /** Links two actors until one of them ends, or for a while. */
  const link = async (): Promise<void> => {
    const [one, other] = pair.map((key) => coordinator.cluster.actor('tally', key));
    if (one === undefined || other === undefined) return;
    const held = one.link(other);
    const number = life.next();
    coordinator.process.clock.after(own.between(50, 3_000), () => {
      if (own.chance(0.3)) void held.close();
      else ask(own.pick(['throws', 'dies']), own.pick(pair));
    });
    const { key, reason } = await held.down;
    life.note('link-told', { link: number, left: `tally/${key === 'd' ? 'e' : 'd'}`, reason });
  };
  const goOn = (): void => {
    const pause = random.chance(0.05) ? random.between(3_000, 6_000) : random.exponential(every);
    coordinator.process.clock.after(pause, () => {
      if (!open() || coordinator.closed) return;
      if (random.chance(0.1)) void watch();
      if (own.chance(0.1)) void link();
      for (let left = random.pick([1, 1, 2, 7]); left > 0; left -= 1) ask();
      goOn();
    });
  };
  // Like `connect`, waits for a node. Before that, no actor can be placed.
  void coordinator.cluster.whenUp(1).then(goOn, goOn);
}
