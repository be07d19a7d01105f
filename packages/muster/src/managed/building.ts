/* oxlint-disable no-restricted-globals -- only the environment reaches the threads and processes of a build */
// Tells whether a bundler runs the service's modules in order to build it. A cluster must not touch real state then.
import { badOptions } from '@muster/base';

/** `1` while a build runs. Afterwards, the id of the process that has built, alone or as in `byProgram`. */
const variable = 'MUSTER_BUILDING';
const byProgram = `${process.pid} by the program`;
/** Set from the import of a plugin until its bundler says whether it builds. */
let importer: 'configuration' | 'program' | undefined;

/** What the nodes of a build do about state. */
export const duringBuild: { readonly refusal: string; readonly acceptsJobs: boolean } = {
  refusal:
    'During a build, and after it in the same process, actors and queues have no state. Do not prerender a page that uses them, and start a server in a process of its own.',
  // A cluster may outlive its build, and a server must not lose jobs.
  get acceptsJobs() {
    return isBuilding() || (isBuilder() && !process.getActiveResourcesInfo().includes('TCPServerWrap'));
  },
};

/** Whether a build runs in this process, or has started it. Next.js says so by itself. */
function isBuilding(): boolean {
  return process.env[variable] === '1' || process.env['NEXT_PHASE'] === 'phase-production-build';
}

/**
 * Like `isBuilding`, but also true in a process whose bundler has finished, if a framework drives it, since some prerender
 * only then. A server that such a process starts is a real one.
 */
export function isBuilder(): boolean {
  return isBuilding() || process.env[variable] === String(process.pid);
}

/** `isBuilder()` as an expression, for generated code. */
export const isBuilderCode: string = `['1', String(process.pid)].includes(process.env.${variable})`;

/** Returns the function that ends this build. Builds may be nested. `isByProgram`: no framework prerenders after it. */
export function beginBuild(isByProgram = false): () => void {
  if (isBuilding()) return () => undefined;
  process.env[variable] = '1';
  return () => {
    process.env[variable] = isByProgram ? byProgram : String(process.pid);
  };
}

/** Called when a plugin's module loads, which is the only sign of a build that precedes the code of a configuration. */
export function suspectBuild(): void {
  importer = importer === 'configuration' || isInConfiguration() ? 'configuration' : 'program';
}

/** Vite, Astro, Nuxt and Next.js all name their functions so. Vitest loads a configuration of Vite, but never builds. */
function isInConfiguration(): boolean {
  const frames = callers();
  if (frames.some((frame) => frame.includes('/node_modules/vitest/'))) return false;
  return frames.some((frame) => /\b(load|resolve)Config\w* .*\/node_modules\//.test(frame));
}

/** Nuxt and Nitro name their plugin in a string, and import it only after the configuration has run. */
function isInNitroConfiguration(): boolean {
  return callers().some((frame) => /\b(loadNuxtConfig|_loadUserConfig) .*\/node_modules\/(@nuxt|nitro)/.test(frame));
}

/** The frames of the stack, innermost first. They include the functions that await this one, or the import of its module. */
export function callers(): string[] {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = Infinity;
  const { stack = '' } = new Error('callers');
  Error.stackTraceLimit = stackTraceLimit;
  return stack.replaceAll('\\', '/').split('\n');
}

/** @throws ClusterError `bad_options` after the program's own build, when a start may be meant to prerender or to serve */
export function expectNoEarlierBuild(call: string): void {
  if (process.env[variable] === byProgram && !isBuilding())
    throw badOptions(
      `${call} was called in a process that has built with Vite, so it is unknown whether it may touch real state. Run the build and the server in separate processes. To prerender, use a hook of the build, such as writeBundle.`,
    );
}

/**
 * A start cannot wait for the bundler's word, since the bundler waits for the configuration that awaits the start.
 * @throws ClusterError `bad_options` while it is unknown whether this process builds
 */
export async function expectKnownPurpose(call: string): Promise<void> {
  expectNoEarlierBuild(call);
  if (isBuilder()) return;
  // A program may import the plugin before its bundler loads a configuration.
  const isEarly = (importer === 'program' && isInConfiguration()) || isInNitroConfiguration();
  // Lets the configuration's later imports run, as the plugin may be one of them.
  await Promise.resolve();
  if (isEarly || importer === 'configuration')
    throw badOptions(
      `${call} was called after a configuration began to load, but before the bundler has said whether this is a build, which must not touch real state. In a configuration, load the module that starts the cluster with import() in the hook that needs it. If a configuration imports Muster's plugin, it must also use it.`,
    );
}

/** For a process that serves, also after a build. */
export function forgetBuild(): void {
  importer = undefined;
  if (!isBuilding()) delete process.env[variable];
}
