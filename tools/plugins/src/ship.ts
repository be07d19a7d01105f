// The last step of all build plugins: bundles the jobs modules that a built service starts, and copies them and their
// packages into its output.
import { appendFileSync, cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { bundle, copyPackages, findPackage, isBuilderCode, jobsFolder, nameOf, plansIn } from 'muster/internal';
import type { Packages, Plan } from 'muster/internal';

/** A call of `Cluster.start` in a built file. */
interface Start {
  readonly chunk: string;
  readonly plan: Plan;
  /** Whether its jobs module has queues or reminders. */
  readonly runsByItself: boolean;
}

/**
 * Completes the output of a project, so that its jobs run wherever it is copied. `entries`: the server's main files, at
 * the top of the output. Each gets an import of every file that starts a cluster, since queues and schedules must not
 * wait for the first request of a route.
 */
export async function ship(root: string, output: string, entries: readonly string[] = []): Promise<void> {
  const starts = await shipJobs(output, output);
  if (starts.length === 0) return;
  shipMuster(root, output);
  for (const entry of entries.map((name) => join(output, name)))
    for (const { chunk } of starts) appendFileSync(entry, eagerImport(entry, chunk));
}

/** The statement with which an entry of the server loads a file that starts a cluster. */
export function eagerImport(entry: string, chunk: string): string {
  const path = JSON.stringify(`./${relative(dirname(entry), chunk).replaceAll(sep, '/')}`);
  // No `await`, since the chunk may import the entry. After a failed start, the routes would fail for as long as the process lives.
  return `\nif (!${isBuilderCode}) import(${path}).catch((error) => { console.error(error); process.exit(1); });\n`;
}

/** Puts the jobs modules that the code in `server` starts into `output`, with their packages. */
export async function shipJobs(server: string, output: string): Promise<Start[]> {
  const starts = readdirSync(server, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /\.[cm]?js$/.test(entry.name))
    .map(({ parentPath, name }) => join(parentPath, name))
    .flatMap((chunk) => plansIn(readFileSync(chunk, 'utf8')).map((plan) => ({ chunk, plan })));
  const folder = join(output, jobsFolder);
  const packages: Packages = new Map();
  const running = new Set<string>();
  for (const [name, plan] of new Map(starts.map((one) => [nameOf(one.plan), one.plan]))) {
    const outfile = join(folder, `${name}.mjs`);
    mkdirSync(folder, { recursive: true });
    const { code, files, folders, runsByItself } = await bundle(plan, { outfile, packages, isShipped: true });
    for (const path of folders) mkdirSync(join(folder, path), { recursive: true });
    for (const [path, file] of files) cpSync(file, join(folder, path), { dereference: true });
    writeFileSync(outfile, code);
    if (runsByItself) running.add(plan.source);
  }
  copyPackages(packages, folder);
  return starts.map((start) => ({ ...start, runsByItself: running.has(start.plan.source) }));
}

/**
 * Copies all of Muster into the output, since jobs use parts that the service does not. Its dependencies go inside its
 * folder, where they hide no other version from the service.
 */
export function shipMuster(root: string, output: string): void {
  const muster = findPackage('muster', root);
  if (muster) copyPackages(new Map([['muster', muster]]), output, join(output, 'node_modules', 'muster'));
}
