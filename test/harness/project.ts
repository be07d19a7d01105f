import { processesWith, type Child } from '@muster/testkit/chaos';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { spawnNode } from './child.ts';
import { root } from './root.ts';
import { until } from './wait.ts';

/** What the programs of a project can use without an import. */
const prelude = `
  import { appendFileSync, existsSync, writeFileSync } from 'node:fs';
  import { setTimeout as sleep } from 'node:timers/promises';
  const whenThere = async (file) => { while (!existsSync(file)) await sleep(20); };
  const blockUntil = (file) => { while (!existsSync(file)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20); };
`;

interface Launch {
  /** Of `Cluster.start`. */
  readonly options?: object;
  /** Of Node. */
  readonly flags?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

/** A user's project with a jobs module, whose services call `Cluster.start`. It goes with its test. */
export class Project {
  readonly dir: string = mkdtempSync(join(tmpdir(), 'muster-project-'));
  /** Its processes have a temporary folder of their own, by which they are also found. */
  readonly env: NodeJS.ProcessEnv = { ...process.env, TMPDIR: this.path('tmp') };
  readonly mark: string = `TMPDIR=${this.path('tmp')}`;
  readonly #children: Child[] = [];

  constructor(jobs: string) {
    mkdirSync(this.path('tmp'));
    symlinkSync(join(root, 'node_modules'), this.path('node_modules'));
    this.write('package.json', '{ "type": "module" }');
    this.write('jobs.js', prelude + jobs);
    onTestFinished(async () => {
      for (const child of this.#children) child.signal('SIGKILL');
      await until('the project has no process', () => this.processes.length === 0);
      rmSync(this.dir, { recursive: true, force: true });
    });
  }

  /** Their command lines. */
  get processes(): string[] {
    return processesWith(this.mark).map(({ command }) => command);
  }

  get temporaryFiles(): string[] {
    return readdirSync(this.path('tmp'));
  }

  path(file: string): string {
    return join(this.dir, file);
  }

  write(file: string, text: string = ''): void {
    writeFileSync(this.path(file), text);
  }

  /** Waits until the file has a text, and returns that. */
  read(file: string): Promise<string> {
    const look = (): string | undefined => {
      const failed = this.#children.find(({ ending }) => ending?.code === 1);
      if (existsSync(this.path(file))) return readFileSync(this.path(file), 'utf8') || undefined;
      if (failed !== undefined) throw new Error(`A service has failed: ${failed.errors}`);
      return undefined;
    };
    return until(`${file} is written`, look, 60_000);
  }

  node(args: readonly string[], env: NodeJS.ProcessEnv = {}): Child {
    const child = spawnNode(args, { cwd: this.dir, env: { ...this.env, ...env } });
    this.#children.push(child);
    return child;
  }

  /** Writes a service whose code has the variable `cluster`, and returns its file. */
  service(code: string, options: object = {}): string {
    const file = `service-${this.#children.length}.js`;
    const start = `const cluster = await Cluster.start(new URL('jobs.js', import.meta.url), ${JSON.stringify(options)});`;
    this.write(file, `${prelude} import { Cluster } from 'muster';\n${start}\n${code}`);
    return file;
  }

  start(code: string, { options, flags = [], env }: Launch = {}): Child {
    return this.node([...flags, this.service(code, options)], env);
  }

  /** Runs such a service until it ends by itself. */
  async run(code: string, launch?: Launch): Promise<{ code: number | null; output: string; errors: string }> {
    const child = this.start(code, launch);
    const ending = await child.gone('the service', 90_000);
    return { code: ending.code, output: child.output, errors: child.errors };
  }
}
