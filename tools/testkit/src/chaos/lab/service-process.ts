import type { ChildProcess } from 'node:child_process';
import { isGuardian } from '../coordinator/coordinator-process.ts';
import { Child } from '../process/child.ts';
import type { ProcessFacts } from '../process/machine.ts';
import { descendants, hasEnded, signalAll } from '../process/machine.ts';
import { until } from '../process/wait.ts';
import type { Timeline } from './timeline.ts';

/** A user's service that runs in a chaos lab, and can be killed there. Once it ends, its descendants are orphans. */
export class ServiceProcess extends Child {
  readonly #timeline: Timeline;

  constructor(child: ChildProcess, timeline: Timeline) {
    super(child);
    this.#timeline = timeline;
  }

  /** The command and its descendants, since it may be `npm start`. Guardians and local nodes do not count. */
  get own(): number[] {
    return this.ending === undefined ? [this.pid, ...this.#below(({ command }) => !isOfMuster(command))] : [];
  }

  get guardians(): number[] {
    const { own } = this;
    return this.#below(({ command, parent }) => isGuardian(command) && own.includes(parent));
  }

  /** Sends SIGKILL to `own`, and to the guardians if asked. Resolves with its time when they are dead. */
  kill({ guardian = false }: { readonly guardian?: boolean } = {}): Promise<number> {
    return this.#kill(() => [...this.own, ...(guardian ? this.guardians : [])]);
  }

  /** @internal Like `kill`, but as when memory runs out: only the processes that use Muster die, with their wrappers, and not their children. */
  crash({ guardian }: { readonly guardian: boolean }): Promise<number> {
    // One search, since the job goes on meanwhile.
    const below = descendants();
    const all = below(this.pid, ({ command }) => !isOfMuster(command));
    const own = [this.pid, ...all.flatMap(({ pid, command }) => (isOfMuster(command) ? [] : pid))];
    const users = own.filter((pid) => below(pid).some(({ command }) => isOfMuster(command)));
    return this.#kill(() => [...(users.length > 0 ? users : this.own), ...(guardian ? this.guardians : [])]);
  }

  async #kill(victims: () => number[]): Promise<number> {
    // A stopped process neither sees a death nor starts another process.
    signalAll(victims(), 'SIGSTOP');
    const pids = victims();
    const at = this.#timeline.note('coordinator', 'kill', `SIGKILL to the processes ${pids.join(', ')}`);
    this.killedAt ??= at;
    signalAll(pids.toReversed(), 'SIGKILL');
    await until('the service is dead', () => this.ending !== undefined && pids.every(hasEnded));
    return at;
  }

  #below(fits: (process: ProcessFacts) => boolean): number[] {
    return descendants()(this.pid, ({ command }) => !isOfMuster(command)).flatMap((one) => (fits(one) ? one.pid : []));
  }
}

/** Whether this process of Muster has to end by itself when its service dies. */
function isOfMuster(command: string): boolean {
  return /(?:guardian|executor|reaper|runner)\/main\.js|local\/node-main\.js|muster-objects\.js/.test(command);
}
