import type { ChildProcess } from 'node:child_process';
import { fork } from 'node:child_process';
import { createRequire } from 'node:module';
import { Child } from '../process/child.ts';
import { until } from '../process/wait.ts';

export interface ObjectServerOptions {
  /** 1 to 32 lower-case letters, digits and hyphens. */
  readonly name: string;
  readonly secret: string;
  readonly env: NodeJS.ProcessEnv;
}

/** A `muster-objects` process for the jobs of all nodes. It ends with its lab. */
export class ObjectServerProcess extends Child {
  #isReady = false;

  constructor({ name, secret, env }: ObjectServerOptions) {
    const command = createRequire(import.meta.url).resolve('@muster/store/muster-objects');
    const child: ChildProcess = fork(command, ['--owned'], { execArgv: [], silent: true, env });
    super(child);
    child.on('message', (word: { readonly is?: string }) => (this.#isReady ||= word.is === 'ready'));
    child.send({ server: name, secret });
  }

  /** Resolves when it accepts calls. @throws its error output if it ends instead. */
  async ready(): Promise<this> {
    const ready = (): boolean => {
      if (this.ending !== undefined) throw new Error(`The object server has ended: ${this.errors}`);
      return this.#isReady;
    };
    await until('the object server is ready', ready, 60_000);
    return this;
  }
}
