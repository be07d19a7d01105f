// Runs the decisions of the real reaper in a simulated process.
import type { ReaperEvent, ReaperState } from '@muster/worker/testing';
import { interval, newReaper, reap } from '@muster/worker/testing';
import type { SimProcess } from '../simulation/sim-process.ts';

/** Heartbeats per lease, as sent by a real agent. */
const beats = 5;
/** Time in ms until a dead reaper is replaced. */
const replacement = 50;

export interface SimReaperOptions {
  readonly agent: SimProcess;
  /** A process for the reaper on the agent's machine. */
  readonly spawn: () => SimProcess;
  readonly lease: number;
  /** Kills all executors. */
  readonly act: (why: string) => void;
}

/** The reaper of a node. Its decisions are the real ones, and its processes are simulated. It is replaced when it dies. */
export class SimReaper {
  process: SimProcess;
  readonly #options: SimReaperOptions;
  #state: ReaperState;

  constructor(options: SimReaperOptions) {
    this.#options = options;
    [this.process, this.#state] = this.#start();
    this.#beats();
    options.agent.whenDead(() => {
      // Executors also notice the end of their own pipe. Without a reaper, that ends them.
      if (this.process.isDead) options.act('the agent has ended, and its reaper before it');
      else this.process.enter('sockets', () => this.#take({ type: 'closed' }));
    });
  }

  #start(): [SimProcess, ReaperState] {
    const { agent, lease, spawn } = this.#options;
    const process = spawn();
    const now = process.clock.now();
    [this.#state] = reap(newReaper(now), { type: 'message', message: { type: 'hello', lease, scratch: '' }, now });
    this.process = process;
    this.#ticks(process);
    process.whenDead(() =>
      agent.enter('sockets', () =>
        agent.clock.after(replacement, () => void ([this.process, this.#state] = this.#start())),
      ),
    );
    return [process, this.#state];
  }

  #ticks(process: SimProcess): void {
    process.clock.after(interval(this.#options.lease), () => {
      this.#take({ type: 'tick', now: process.clock.now() });
      this.#ticks(process);
    });
  }

  #beats(): void {
    const { agent, lease } = this.#options;
    const { process } = this;
    process.enter('sockets', () =>
      this.#take({ type: 'message', message: { type: 'beat' }, now: process.clock.now() }),
    );
    agent.clock.after(lease / beats, () => this.#beats());
  }

  #take(event: ReaperEvent): void {
    const [state, effects] = reap(this.#state, event);
    this.#state = state;
    for (const effect of effects) {
      if (effect.do !== 'reap') continue;
      this.#options.act(effect.why);
      // It has finished. If the agent was only stopped, it starts another reaper when it continues.
      this.process.kill();
    }
  }
}
