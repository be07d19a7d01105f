/* oxlint-disable no-restricted-globals -- it owns the compiler's process */
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import type { Terminal } from '../command.ts';

/** `src/jobs.ts(3,5): error TS2322: …` */
const errorPattern = /^(.+?)\((\d+),(\d+)\): (error .*)$/;

/** Shows type errors that the project's own compiler finds with its `tsconfig.json`. Without them, it finds none. */
export class TypeCheck {
  readonly #command: readonly string[] | undefined;
  readonly #terminal: Pick<Terminal, 'out' | 'err'>;
  #running: ChildProcess | undefined;
  #foundErrors = false;
  #stops = 0;

  constructor(module: string, terminal: Pick<Terminal, 'out' | 'err'>) {
    this.#command = /\.[cm]?ts$/.test(module) ? commandFor(module) : undefined;
    this.#terminal = terminal;
  }

  /** Checks these files. If the previous check still runs, it is cancelled. */
  async check(files: ReadonlySet<string>): Promise<void> {
    this.stop();
    if (this.#command === undefined) return;
    const stops = this.#stops;
    const { processes } = await import('@muster/base/processes');
    if (stops !== this.#stops) return;
    // As the first process of a tree, because the compiler may be a program that starts another one.
    const compiler = spawn(process.execPath, this.#command, {
      ...processes.leading,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    compiler.on('error', () => undefined);
    this.#running = compiler;
    const said = await text(compiler.stdout).catch(() => '');
    if (this.#running !== compiler) return;
    this.#running = undefined;
    const errors = errorsIn(said, files);
    if (errors.length > 0) this.#terminal.err(`${errors.join('\n')}\n`);
    else if (this.#foundErrors) this.#terminal.out('No type errors are left.\n');
    this.#foundErrors = errors.length > 0;
  }

  stop(): void {
    const compiler = this.#running;
    this.#running = undefined;
    this.#stops += 1;
    if (compiler?.pid === undefined) return;
    try {
      process.kill(-compiler.pid, 'SIGKILL');
    } catch {
      // It has just ended, or the system has no groups: on Windows the children of Node die with it.
      compiler.kill('SIGKILL');
    }
  }
}

function commandFor(module: string): string[] | undefined {
  const config = configFor(dirname(module));
  if (config === undefined) return undefined;
  try {
    const description = createRequire(module).resolve('typescript/package.json');
    const { bin } = JSON.parse(readFileSync(description, 'utf8')) as { readonly bin: { readonly tsc: string } };
    return [join(dirname(description), bin.tsc), '-p', config, '--noEmit', '--pretty', 'false'];
  } catch {
    return undefined;
  }
}

function configFor(dir: string): string | undefined {
  const config = join(dir, 'tsconfig.json');
  if (existsSync(config)) return config;
  return dir === dirname(dir) ? undefined : configFor(dirname(dir));
}

/** Lines of the compiler about some files, and those about none, in the form `jobs.ts:3:5 - error TS2322: …`. */
export function errorsIn(said: string, files: ReadonlySet<string>): string[] {
  const errors: string[] = [];
  let isWanted = false;
  for (const line of said.split(/\r?\n/)) {
    const [, path, row, column, what] = errorPattern.exec(line) ?? [];
    if (path !== undefined) isWanted = files.has(resolve(path));
    else if (!line.startsWith(' ')) isWanted = line.startsWith('error ');
    if (isWanted) errors.push(path === undefined ? line : `${path}:${row}:${column} - ${what}`);
  }
  return errors;
}
