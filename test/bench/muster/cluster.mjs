// @ts-check
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { startSide } from '../harness/side.mjs';
import { certificateOf, nameOf } from './node.mjs';

/** A directory of this run alone, removed with it. */
export function scratch() {
  const dir = mkdtempSync(join(tmpdir(), 'muster-bench-'));
  process.on('exit', () => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

const coordinator = 'coordinator';

/** Certificates for nodes and a coordinator. @param {number} servers @returns {string} their directory */
export function certificates(servers) {
  const dir = join(scratch(), 'certs');
  const command = fileURLToPath(new URL('../../../lib/cli/bin/muster.js', import.meta.url));
  const nodes = Array.from({ length: servers }, (_, index) => ['--node', nameOf(index)]).flat();
  execFileSync(process.execPath, [command, 'certs', dir, ...nodes, '--coordinator', coordinator], { stdio: 'pipe' });
  return dir;
}

/** What nodes and coordinators of one cluster share. */
export function newSecret() {
  return randomBytes(24).toString('hex');
}

/**
 * Nodes with the jobs of `jobs/NAME.mjs`, and a coordinator with the verbs of `muster/NAME.mjs`.
 * @param {{ bench: string, jobs?: string, servers: number, lane?: number, inline?: boolean, executors?: number, logs?: object, host?: string, certs?: string, places?: import('../harness/side.mjs').SideOptions['places'] }} options
 */
export function startMuster({ bench, jobs = bench, servers, certs, places, ...settings }) {
  const secret = newSecret();
  const module = new URL(`${bench}.mjs`, import.meta.url).href;
  return startSide({
    name: certs === undefined ? 'Muster' : 'Muster over TLS',
    module,
    servers,
    serving: { jobs, dir: scratch(), secret, certs, ...settings },
    client: { secret, ...(certs !== undefined && { tls: certificateOf(certs, coordinator) }) },
    ...(places !== undefined && { places }),
  });
}
