// The lab's handle for a coordinator in a child process (`main.ts`): sends it commands, and tracks its state.
import { ClusterError, codes } from '@muster/rexi';
import type { ErrorCode } from '@muster/rexi';
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { ChaosError } from '../chaos-error.ts';
import { Child, now } from '../process/child.ts';
import { childrenOf } from '../process/machine.ts';
import type { Within } from '../process/namespaces.ts';
import { within } from '../process/wait.ts';
import type { CommandReply, LoadState, RequestState, Verb } from './messages.ts';

/** Timeout of an answer in ms, in addition to the timeout of the request. A stopped process never answers. */
const patience = 30_000;

const main = fileURLToPath(new URL('./main.js', import.meta.url));

/** A process with a coordinator that is controlled by messages. */
export class CoordinatorProcess extends Child {
  /** The incarnation in its last answer. */
  incarnation = '';
  /** All its incarnations, with the time in ms since the epoch at which each was first reported. */
  readonly incarnations: { readonly incarnation: string; readonly at: number }[] = [];
  /** Requests that had not ended in its last report. */
  open = 0;
  /** The latest error of a request that `begin` has started. No node may have heard of it. */
  failure: string | undefined;
  readonly #process: ChildProcess;
  readonly #waiting: Map<number, (answer: CommandReply) => void> = new Map();
  #next = 0;

  constructor(env: NodeJS.ProcessEnv, within?: Within) {
    const [command, words] = within?.(process.execPath, [main]) ?? [process.execPath, [main]];
    const child = spawn(command, words, { env, stdio: ['ignore', 'pipe', 'pipe', 'ipc'], serialization: 'advanced' });
    super(child);
    this.#process = child;
    child.on('message', (answer: CommandReply) => this.#onReply(answer));
    // Commands to a process that has ended are dropped.
    child.on('error', () => undefined);
    void this.ended.then(() => this.#failAll());
  }

  /**
   * Sends a command, and resolves with the answer.
   * @throws ChaosError if the process dies first, or does not answer within 30 s plus the `timeout` of the call.
   */
  tell(verb: string, ...args: unknown[]): Promise<unknown> {
    const { timeout = 0 } = (args.at(-1) ?? {}) as { readonly timeout?: number };
    return within(`the coordinator's process answers "${verb}"`, patience + timeout, this.#tell(verb, args));
  }

  #tell(verb: string, args: readonly unknown[]): Promise<unknown> {
    const id = (this.#next += 1);
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, ({ value, error }) => {
        if (error === undefined) resolve(value);
        else reject(failure(error));
      });
      if (this.ending !== undefined) this.#failAll();
      else this.#process.send({ id, verb, args }, () => undefined);
    });
  }

  /** Starts a request under a name that the caller chooses, and reads all of it. */
  async begin(name: string, verb: Verb, job: string, args: object, options: object = {}): Promise<void> {
    await this.tell('begin', name, verb, job, args, options);
  }

  async state(name: string): Promise<RequestState> {
    return (await this.tell('state', name)) as RequestState;
  }

  /** Starts to call a job at a steady rate. */
  async load(everyMs: number, max: number, job: string, args: object): Promise<void> {
    await this.tell('load', everyMs, max, job, args);
  }

  async loaded(): Promise<LoadState> {
    return (await this.tell('loaded')) as LoadState;
  }

  /** Its guardians: usually one, and none while the next one starts. */
  get guardians(): number[] {
    return childrenOf(this.pid).flatMap(({ pid, command }) => (isGuardian(command) ? [pid] : []));
  }

  #onReply(answer: CommandReply): void {
    const { incarnation } = answer;
    if (incarnation !== this.incarnation) this.incarnations.push({ incarnation, at: now() });
    this.incarnation = incarnation;
    this.open = answer.open;
    if (answer.id === 0 && answer.error !== undefined) this.failure = answer.error.message;
    this.#waiting.get(answer.id)?.(answer);
    this.#waiting.delete(answer.id);
  }

  #failAll(): void {
    const error = { code: 'ended', message: `The coordinator's process has ended. ${this.errors}` };
    for (const [id, told] of this.#waiting) told({ id, error, open: 0, incarnation: this.incarnation });
    this.#waiting.clear();
  }
}

export function isGuardian(command: string): boolean {
  return command.includes('guardian/main.js');
}

/** Restores the coordinator's error, if it sent one. */
function failure({ code, message }: { readonly code: string; readonly message: string }): Error {
  return Object.hasOwn(codes, code) ? new ClusterError(code as ErrorCode, message) : new ChaosError(message);
}
