import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The repository. */
export const root: string = fileURLToPath(new URL('../..', import.meta.url));

/** The URL of the built program of executors, for tests that start a pool without a node. */
export const program: string = new URL('../../lib/worker/executor/main.js', import.meta.url).href;

/** The folders of the product's parts, such as `features/queue`. Another branch may have left an ignored folder. */
export const parts: readonly string[] = ['libs', 'packages', 'features', 'tools']
  .flatMap((layer) => readdirSync(join(root, layer)).map((name) => `${layer}/${name}`))
  .filter((folder) => existsSync(join(root, folder, 'package.json')));
