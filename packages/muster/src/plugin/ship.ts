import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { bundle } from './bundle.ts';
import type { Packages } from './packages.ts';
import { copyPackages, findPackage } from './packages.ts';
import { digest, jobsFolder, nameOf, plansIn } from './plan.ts';

/** Completes the output of a project, so that its jobs run wherever it is copied. */
export async function ship(root: string, output: string): Promise<void> {
  if (await shipJobs(output, output)) shipMuster(root, output);
}

/** Puts the jobs modules that the code in `server` starts into `output`, with their packages. Resolves with whether there are any. */
export async function shipJobs(server: string, output: string): Promise<boolean> {
  const plans = readdirSync(server, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /\.[cm]?js$/.test(entry.name))
    .flatMap(({ parentPath, name }) => plansIn(readFileSync(join(parentPath, name), 'utf8')));
  const folder = join(output, jobsFolder);
  const packages: Packages = new Map();
  const urlOf = (asset: string): string => {
    cpSync(asset, join(folder, digest(asset), basename(asset)), { recursive: true, dereference: true });
    return `./${digest(asset)}/${encodeURIComponent(basename(asset))}`;
  };
  for (const [file, plan] of new Map(plans.map((one) => [join(folder, `${nameOf(one)}.mjs`), one]))) {
    const { code } = await bundle(plan, { outfile: file, packages, urlOf });
    mkdirSync(folder, { recursive: true });
    writeFileSync(file, code);
  }
  copyPackages(packages, folder);
  return plans.length > 0;
}

/** Jobs use parts of Muster that the service does not. Its dependencies go inside it, where they hide no other version from the service. */
export function shipMuster(root: string, output: string): void {
  const muster = findPackage('muster', root);
  if (muster) copyPackages(new Map([['muster', muster]]), output, join(output, 'node_modules', 'muster'));
}
