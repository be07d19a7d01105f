// The simulation's scenario `supervised`: a tree of real supervisors whose children fail at random.
import type { ChildSpec, Running, Strategy, SupervisorEvent, SupervisorOptions } from '@muster/worker';
import { startSupervisor, supervisorChild } from '@muster/worker';
import type { Random } from '../simulation/random.ts';
import type { CoordinatorRun } from './workload.ts';
import { quiet } from './workload.ts';

const strategies: readonly Strategy[] = ['one-for-one', 'one-for-all', 'rest-for-one'];

/** The time that a part may take to stop, and the time that it takes, in ms. */
const shutdown = 400;
const stops = [0, 5, 100, 350, 2_000];

/** A service with supervised parts that make calls: one supervisor with two groups of three parts, which fail. */
export function supervised(life: CoordinatorRun): void {
  quiet(life);
  void new Service(life).run();
}

class Service {
  readonly #life: CoordinatorRun;
  readonly #random: Random;
  #supervisors = 0;

  constructor(life: CoordinatorRun) {
    this.#life = life;
    this.#random = life.random.fork('service');
  }

  /** Restarts the supervisor whenever it gives up, until callers stop. */
  async run(): Promise<void> {
    const { coordinator, open } = this.#life;
    const { clock } = coordinator.process;
    while (open()) {
      const supervisor = await startSupervisor(this.#group('service', ['front', 'back'], (id) => this.#nested(id)));
      const ends = { over: false };
      void supervisor.ended.then(() => (ends.over = true));
      while (open() && !ends.over) await new Promise<void>((resolve) => clock.after(500, resolve));
      await supervisor.close();
    }
  }

  /** The options of a supervisor with observed children. `of` names this start. */
  #group(name: string, ids: readonly string[], specOf: (id: string) => ChildSpec): SupervisorOptions {
    const { clock } = this.#life.coordinator.process;
    const of = `${name} ${(this.#supervisors += 1)}`;
    const intensity = { maxRestarts: 2, withinMs: 5_000 };
    const entropy = { bytes: (count: number) => this.#random.bytes(count) };
    return {
      strategy: this.#random.pick(strategies),
      intensity,
      children: ids.map((id, place) => this.#watched(of, place, specOf(id))),
      on: (event) => this.#told(of, intensity, event),
      seams: { clock, entropy },
    };
  }

  #nested(id: string): ChildSpec {
    return {
      id,
      kind: 'supervisor',
      // Created at each start, because the next one has another name.
      start: (signal) =>
        supervisorChild(
          id,
          this.#group(id, ['a', 'b', 'c'], (part) => this.#part(part)),
        ).start(signal),
    };
  }

  /** A part that fails at some point, and takes time to stop. */
  #part(id: string): ChildSpec {
    const { clock } = this.#life.coordinator.process;
    const random = this.#random;
    const start = (signal: AbortSignal): Running => {
      let over = (): void => undefined;
      const gone = new Promise<void>((resolve) => (over = resolve));
      const ended = new Promise<void>((_resolve, reject) => {
        const failing = clock.after(random.exponential(6_000), () => reject(new Error('it fails')));
        signal.addEventListener('abort', () => (failing.cancel(), over()));
        void gone.then(() => failing.cancel());
      });
      return { ended, stop: () => (clock.after(random.pick(stops), over), gone) };
    };
    return { id, shutdown, start };
  }

  #told(of: string, intensity: object, event: SupervisorEvent): void {
    if (event.type !== 'exited') return;
    const { id, exit, restartIn } = event;
    this.#life.note('child-exited', { of, child: id, how: exit.how, restarts: restartIn !== undefined, ...intensity });
  }

  /** Records the behaviour of a child, independently of its supervisor. */
  #watched(of: string, place: number, spec: ChildSpec): ChildSpec {
    const note = (event: string, run: number): void =>
      this.#life.note(event, { of, place, child: spec.id, run, shutdown: spec.shutdown });
    let runs = 0;
    return {
      ...spec,
      start: async (signal) => {
        const run = (runs += 1);
        signal.addEventListener('abort', () => note('child-killed', run));
        const running = await spec.start(signal);
        note('child-up', run);
        const gone = (): void => note('child-gone', run);
        running.ended?.then(gone, gone);
        return {
          ...running,
          stop: async () => {
            note('child-asked', run);
            await running.stop();
            gone();
          },
        };
      },
    };
  }
}
