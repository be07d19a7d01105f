// The plan that a call of `Cluster.start` carries under a framework: which jobs module to bundle, and where the bundle goes.
// The plugins for Vite, Nitro and Next.js use it like this:
//
//   1. The framework compiles a server module. `markCalls` replaces the URL in each `Cluster.start` with a plan.
//   2. After a build, ship.ts finds the plans in the output, and puts their bundled jobs modules there.
//   3. `Cluster.start` gets a plan, and takes the shipped bundle. In development it bundles the module itself
//      (start/planned.ts).
//
// The plugins remember nothing between the steps, so a framework may cache the first one, or run it in another process.
import { createHash } from 'node:crypto';

/** The project as a plugin sees it. */
export interface Project {
  readonly root: string;
  /** Besides those of tsconfig.json. */
  readonly aliases: Readonly<Record<string, string>>;
  /** The code of stand-ins for the framework's virtual modules, by their names. */
  readonly modules: Readonly<Record<string, string>>;
  readonly isDevelopment: boolean;
  /** Where the bundles are shipped, relative to the output. */
  readonly folder: string;
  /** The folder into which the framework copies the output, relative to the root. */
  readonly copy?: string | undefined;
  /** Vite reads `.env` files for this mode, but keeps them out of `process.env`. */
  readonly viteEnv?: { readonly mode: string; readonly folder: string };
}

export interface Plan extends Project {
  /** The path of the jobs module. */
  readonly source: string;
  /** Tells this call of `Cluster.start` from all others. */
  readonly call: string;
}

/** The argument that `Cluster.start` gets instead of the URL. */
export interface Marked {
  readonly musterPlan: string;
  /** Differs for each load of the calling module. */
  readonly load: object;
}

/** Those aliases of a framework that esbuild can take, and that stand for files of the project. */
export function aliasesOf(pairs: readonly (readonly [name: unknown, path: string])[]): Project['aliases'] {
  const fits = (name: unknown): boolean => typeof name === 'string' && /^[^./].*(?<!\/)$/.test(name);
  return Object.fromEntries(pairs.filter(([name, path]) => fits(name) && !path.includes('node_modules')));
}

export const jobsFolder = 'muster-jobs';
export const planPrefix = 'muster-plan:';

/** A plan as text that no bundler or minifier changes. */
export function markOf(plan: Plan): string {
  return planPrefix + Buffer.from(JSON.stringify(plan)).toString('base64url');
}

export function plansIn(code: string): Plan[] {
  return Array.from(
    code.matchAll(/muster-plan:([\w-]+)/g),
    ([, text = '']) => JSON.parse(Buffer.from(text, 'base64url').toString()) as Plan,
  );
}

/** The name of a bundle. Projects of one repository may share an output. */
export function nameOf({ source }: Plan): string {
  return `jobs-${createHash('sha256').update(source).digest('hex').slice(0, 8)}`;
}
