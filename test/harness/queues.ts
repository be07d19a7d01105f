import type { QueueOptions } from '@muster/queue';
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { freePort } from '@muster/rigs/servers';
import type { Lab } from './lab.ts';

const library = pathToFileURL(createRequire(import.meta.url).resolve('@muster/queue')).href;
const jobs = new URL('../fixtures/jobs/background.mjs', import.meta.url).href;
let modules = 0;

/** Writes a jobs module with the jobs of background.mjs, these queues, and `more` code. Each queue costs a process. */
export function moduleWith(lab: Lab, queues: Readonly<Record<string, QueueOptions>>, more = ''): string {
  const file = join(lab.dir, `queues-${(modules += 1)}.mjs`);
  const declared = Object.entries(queues).map(
    ([name, given]) => `export const ${name} = queue(${JSON.stringify(given)});`,
  );
  writeFileSync(
    file,
    [`import { queue } from '${library}';`, `export * from '${jobs}';`, ...declared, more].join('\n'),
  );
  return file;
}

/** For each of so many nodes, the options with which it knows the others, and has the same address after a restart. */
export async function peerArgs(count: number): Promise<string[][]> {
  const addresses: string[] = [];
  while (addresses.length < count) addresses.push(`ws://127.0.0.1:${await freePort()}`);
  return addresses.map((address) => ['--listen', address, '--peers', addresses.join(',')]);
}
