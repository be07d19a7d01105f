// Explains why Muster cannot run in this service: a bundler has broken its files, or the runtime is not Node.
import { existsSync } from 'node:fs';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ClusterError } from '../cluster-error.ts';

/**
 * The path of a file of this build that runs in a process of its own.
 * @throws ClusterError `bad_options` if it is not there, because a bundler has merged the service's modules.
 */
export function ownFile(url: string | URL): string {
  const path = fileURLToPath(url);
  if (existsSync(path)) return path;
  throw new ClusterError(
    'bad_options',
    `Muster starts ${basename(path)} in a process of its own, and the file is not there: this service was bundled. ` +
      'Mark "muster" as external in your bundler, and install it where the service runs.',
  );
}

/**
 * Waits for a module that needs CommonJS packages.
 * @throws ClusterError `bad_options` if a bundler has made an ES module of them that has no `require`.
 */
export async function withRequire<T>(module: Promise<T>): Promise<T> {
  try {
    return await module;
  } catch (cause) {
    if (!(cause instanceof Error && cause.message.startsWith('Dynamic require of'))) throw cause;
    throw new ClusterError(
      'bad_options',
      `The bundle of this service has no "require", which ws needs (${cause.message}). Mark "muster" as external in your ` +
        'bundler, or build a CommonJS bundle (esbuild: --format=cjs).',
      { cause },
    );
  }
}

/**
 * Bun has other child processes and WebSockets, on which the clean-up of jobs depends.
 * @throws ClusterError `bad_options` under Bun
 */
export function expectNode(): void {
  // oxlint-disable-next-line no-restricted-globals -- only the process knows
  const { bun } = process.versions;
  if (bun === undefined) return;
  throw new ClusterError(
    'bad_options',
    `Muster needs Node, and this is Bun ${bun}. Start this program with "node", or with "npx tsx" if it is TypeScript.`,
  );
}

/**
 * Jobs run in processes of Node. Other runtimes may still connect to nodes.
 * @throws ClusterError `bad_options` under Bun, Deno or Cloudflare Workers
 */
export function expectNodeForJobs(): void {
  expectNode();
  const { userAgent = '' } = (Reflect.get(globalThis, 'navigator') ?? {}) as { readonly userAgent?: string };
  if (!/^(Deno|Cloudflare)/.test(userAgent)) return;
  throw new ClusterError(
    'bad_options',
    `Muster needs Node to run jobs, and this is ${userAgent}. Run this service with "node", or start the nodes elsewhere with "muster-worker".`,
  );
}
