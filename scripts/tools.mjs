// How scripts start npm and the workspace's tools: as JavaScript, with this Node. On Windows their commands are batch files, which need a shell.
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The program and the arguments that run npm: the one that has started this process, or that of this Node. */
export function npm(...words) {
  const own = 'node_modules/npm/bin/npm-cli.js';
  const beside = dirname(process.execPath);
  const places = [process.env.npm_execpath ?? '', join(beside, own), join(beside, '../lib', own)];
  const found = places.find((place) => basename(place) === 'npm-cli.js' && existsSync(place));
  return found === undefined ? ['npm', words] : [process.execPath, [found, ...words]];
}

/** The same for the command of an installed package that has its name. */
export function tool(name, ...words) {
  const folder = fileURLToPath(new URL(`../node_modules/${name}`, import.meta.url));
  const { bin } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  return [process.execPath, [join(folder, bin[name] ?? bin), ...words]];
}
