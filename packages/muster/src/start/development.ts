import { messageOf, orUndefined, pause, serviceEnvironment, systemClock } from '@muster/base';
import { randomUUID } from 'node:crypto';
import { mkdirSync, readFileSync, realpathSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { stateOf } from '../managed/sources.ts';
import type { Reloader } from '../managed/watcher.ts';
import type { Packages } from './packages.ts';
import type { Plan } from './plan.ts';
import { nameOf } from './plan.ts';

const pollMs = 250;

/**
 * Keeps the bundle of a jobs module up to date under a development server. It lies in `node_modules`, which no
 * framework watches.
 */
export class DevelopmentBundle {
  readonly file: string;
  readonly #plan: Plan;
  #code: string | undefined;
  #inputs: readonly string[] = [];

  constructor(plan: Plan) {
    this.#plan = plan;
    this.file = join(plan.root, 'node_modules', '.muster', nameOf(plan), 'jobs.mjs');
  }

  /** Resolves with whether the code has changed. */
  async update(): Promise<boolean> {
    const packages: Packages = new Map();
    // A built server does not load the parser.
    const { bundle } = await import('./bundle.ts');
    const { code, inputs } = await bundle(this.#plan, { outfile: this.file, packages, isShipped: false });
    for (const [name, folder] of packages) link(join(dirname(this.file), 'node_modules', name), folder);
    if (orUndefined(() => readFileSync(this.file, 'utf8')) !== code)
      replace(this.file, (to) => writeFileSync(to, code));
    const hasChanged = code !== this.#code;
    this.#code = code;
    this.#inputs = inputs;
    return hasChanged;
  }

  /** Reloads the jobs after each save. */
  async follow({ end, reload, warn }: Reloader): Promise<void> {
    while (await this.saved((why) => warn('the old jobs still run', { why }), end)) reload();
  }

  /**
   * Waits until the sources have changed and compile. False: `end` came first. After an error it retries at each poll,
   * since a change to any file may fix it.
   */
  async saved(report: (why: string) => void, end: AbortSignal = new AbortController().signal): Promise<boolean> {
    let built: string | undefined;
    let trouble: string | undefined;
    while (!end.aborted) {
      const state = stateOf(this.#inputs);
      try {
        if (state !== built && (await this.update())) return true;
        built = state;
        trouble = undefined;
      } catch (error) {
        if (messageOf(error) !== trouble) report(messageOf(error));
        trouble = messageOf(error);
      }
      await pause(pollMs, { clock: systemClock });
    }
    return false;
  }
}

/** The variables that the framework's own modules get from `.env` files. */
export function variablesOf({ root, viteEnv }: Plan): NodeJS.ProcessEnv {
  if (viteEnv === undefined) return {};
  const vite = createRequire(join(root, 'package.json'))('vite') as { loadEnv(...given: string[]): NodeJS.ProcessEnv };
  // It also returns the variables of this process.
  const all = Object.entries(vite.loadEnv(viteEnv.mode, viteEnv.folder, ''));
  return Object.fromEntries(all.filter(([name]) => !(name in serviceEnvironment())));
}

function link(path: string, folder: string): void {
  if (orUndefined(() => realpathSync(path)) !== folder) replace(path, (to) => symlinkSync(folder, to, 'junction'));
}

/** Replaces a file atomically, since the workers of a build or a test runner share these files. */
function replace(path: string, make: (draft: string) => void): void {
  const draft = `${path}-${randomUUID()}`;
  mkdirSync(dirname(path), { recursive: true });
  make(draft);
  renameSync(draft, path);
}
