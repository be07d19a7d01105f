// Runs the user's load, check, reset or fault for a chaos sweep, whether it is a shell command or a function.
import { messageOf, orUndefined, untilAborted } from '@muster/base';
import { spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { Child, now } from '../process/child.ts';

/** A command of the shell, which fails with an exit code, or a function, which throws. The function must stop when its signal is aborted. */
export type Action = string | ((context: { readonly signal: AbortSignal }) => unknown);

/** One run of the user's load, check, reset or fault. */
export class Task {
  readonly begun: number = now();
  readonly ended: Promise<unknown>;
  isOver = false;
  /** Why it has failed. */
  failure: string | undefined;
  readonly #stop = new AbortController();

  /** `mayLeave`: what the command starts may stay, such as a restarted database. */
  constructor(action: Action, env: NodeJS.ProcessEnv, mayLeave: boolean) {
    const { signal } = this.#stop;
    const run = async (): Promise<unknown> =>
      typeof action === 'string' ? runCommand(action, env, signal, mayLeave) : await action({ signal });
    this.ended = untilAborted(run(), signal)
      .catch((error: unknown) => void (this.failure = messageOf(error)))
      .then(() => (this.isOver = true));
  }

  get wasStopped(): boolean {
    return this.#stop.signal.aborted;
  }

  stop(): void {
    if (!this.isOver) this.#stop.abort();
  }
}

/** The variables of the functions that run now. They share the environment of this process, so the newest ones hold. */
const lent = new Set<NodeJS.ProcessEnv>();

/** Lets a function of the user see these variables, as a command would. */
export function withVariables(action: Action, variables: NodeJS.ProcessEnv): Action {
  if (typeof action === 'string') return action;
  const apply = (): void => {
    const newest = [...lent].at(-1);
    for (const name of Object.keys(variables)) {
      if (newest?.[name] === undefined) Reflect.deleteProperty(process.env, name);
      else process.env[name] = newest[name];
    }
  };
  return async (context) => {
    const own = { ...variables };
    lent.add(own);
    apply();
    try {
      return await untilAborted(Promise.resolve(action(context)), context.signal);
    } finally {
      lent.delete(own);
      apply();
    }
  };
}

async function runCommand(
  command: string,
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
  mayLeave: boolean,
): Promise<void> {
  const shell = spawn(command, { env, shell: true, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  const child = new Child(shell);
  const killGroup = (): void => void orUndefined(() => child.pid > 0 && process.kill(-child.pid, 'SIGKILL'));
  signal.addEventListener('abort', killGroup);
  const { code } = await child.ended;
  for (const pipe of [shell.stdout, shell.stderr]) (pipe as Socket).unref();
  if (!mayLeave) killGroup();
  if (code !== 0) throw new Error(`"${command}" ${endOf(child)}`);
}

/** How a process has ended, and what it printed last. */
export function endOf(child: Child): string {
  return [`has ended with ${child.ending?.signal ?? `exit code ${child.ending?.code}`}.`, ...lastWordsOf(child)].join(
    '\n',
  );
}

export function lastWordsOf({ output, errors }: Child): string[] {
  return [output, errors].map((text) => text.slice(-2_000).trim()).filter(Boolean);
}
