// Rewrites calls of `Cluster.start` so that they carry a plan: which jobs module to bundle, and where the bundle goes.
// The plugins for Vite, Nitro and Next.js use it like this:
//
//   1. The framework compiles a server module. `markCalls` replaces the URL in each `Cluster.start` with a plan.
//   2. After a build, ship.ts finds the plans in the output, and puts their bundled jobs modules there.
//   3. `Cluster.start` gets a plan, and takes the shipped bundle. In development it bundles the module itself
//      (start/planned.ts).
//
// The plugins remember nothing between the steps, so a framework may cache the first one, or run it in another process.
import { warn } from '@muster/base';
import { createHash } from 'node:crypto';
import { dirname, resolve } from 'node:path';
import { moduleOf } from '../managed/jobs-module.ts';

/** The project as a plugin sees it. */
export interface Project {
  readonly root: string;
  /** Besides those of tsconfig.json. */
  readonly aliases: Readonly<Record<string, string>>;
  readonly isDevelopment: boolean;
  /** Where the bundles are shipped, relative to the output. */
  readonly folder: string;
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
/** This variable is set while a framework runs the service's modules in order to build it. */
export const buildVariable = 'MUSTER_BUILDING';

/** Matches `new URL('./path', import.meta.url)`, and captures the path. */
export const relativeUrl: string = String.raw`new URL\(\s*["'\x60]([^"'\x60]+)["'\x60],\s*import\.meta\.url,?\s*\)`;
const comments = String.raw`(?:\s|//.*\n|/\*[^]*?\*/)*`;
const argument = String.raw`(?:${relativeUrl}|(\w+)(?=\s*[,)]))?`;

/**
 * Replaces the first argument of each `Cluster.start` in the code with a plan. Line numbers do not change, so source
 * maps stay valid. Undefined: the file has no such call.
 */
export function markCalls(code: string, file: string, project: Project): string | undefined {
  if (!/\.[cm]?[jt]sx?$/.test(file) || file.includes('node_modules') || !code.includes('Cluster')) return undefined;
  const name = /import[^;}]*\bCluster as (\w+)/.exec(code)?.[1] ?? 'Cluster';
  const calls = new RegExp(String.raw`(\b${name}\s*\.start\s*(?:<[^=]*?>)?\(${comments})${argument}`, 'g');
  let count = 0;
  const marked = code.replace(calls, (whole, head: string, direct?: string, variable?: string) => {
    const path = direct ?? new RegExp(String.raw`\bconst ${variable}\s*=\s*${relativeUrl}\s*[;\n]`).exec(code)?.[1];
    if (path === undefined) {
      warn(`The jobs module in ${file} is not built. Write Cluster.start(new URL('./jobs.ts', import.meta.url)).`);
      return whole;
    }
    count += 1;
    const plan: Plan = { ...project, source: moduleOf(resolve(dirname(file), path)), call: `${file} ${count}` };
    const text = Buffer.from(JSON.stringify(plan)).toString('base64url');
    const lineEnds = whole.slice(head.length).replaceAll(/[^\n]/g, '');
    return `${head}{ musterPlan: 'muster-plan:${text}', load: __musterLoad }${lineEnds}`;
  });
  return count === 0 ? undefined : `${marked}\nfunction __musterLoad() {}\n`;
}

export function plansIn(code: string): Plan[] {
  return Array.from(
    code.matchAll(/muster-plan:([\w-]+)/g),
    ([, text = '']) => JSON.parse(Buffer.from(text, 'base64url').toString()) as Plan,
  );
}

/** The name of a bundle. Projects of one repository may share an output. */
export function nameOf({ source }: Plan): string {
  return `jobs-${digest(source)}`;
}

export function digest(path: string): string {
  return createHash('sha256').update(path).digest('hex').slice(0, 8);
}
