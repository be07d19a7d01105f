import { chmodSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
// @ts-expect-error -- plain JavaScript, which npm runs on a machine that has nothing else yet
import { copyPackage } from '../../scripts/build/manifest.mjs';
import { root } from './root.ts';

/** Makes a `node_modules` as users have it: the one package `muster`, beside the workspace's dependencies. */
export function installMuster(project: string): void {
  const modules = join(project, 'node_modules');
  const muster = join(modules, 'muster');
  mkdirSync(muster, { recursive: true });
  for (const name of readdirSync(join(root, 'node_modules')))
    if (name !== 'muster' && name !== '.bin') symlinkSync(join(root, 'node_modules', name), join(modules, name));
  copyPackage(muster);
  linkCommands(modules);
}

/** The workspace has its own commands only if they were built before its dependencies were installed. */
function linkCommands(modules: string): void {
  const { bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { bin: Record<string, string> };
  const commands = join(modules, '.bin');
  mkdirSync(commands);
  for (const name of readdirSync(join(root, 'node_modules/.bin')))
    if (!(name in bin)) symlinkSync(join(root, 'node_modules/.bin', name), join(commands, name));
  for (const [name, path] of Object.entries(bin)) {
    chmodSync(join(modules, 'muster', path), 0o755);
    symlinkSync(join('../muster', path), join(commands, name));
  }
}
