/* oxlint-disable no-restricted-globals -- only the environment reaches the threads and processes of a build */
// Tells whether a bundler runs the service's modules in order to build it. A cluster must not touch real state then.
import { badOptions } from '@muster/base';

/** `1` while a build runs. Afterwards, the id of the process that has built. */
const variable = 'MUSTER_BUILDING';
/** Whether a plugin is loaded whose bundler may still begin a build. */
let mayBuild = false;

/** What the nodes of a build do about state. */
export const duringBuild: { readonly refusal: string; readonly acceptsJobs: boolean } = {
  refusal: 'During a build, actors and queues have no state to read. Do not prerender a page that uses them.',
  acceptsJobs: true,
};

/** Whether a build runs in this process, or has started it. Next.js says so by itself. */
function isBuilding(): boolean {
  return process.env[variable] === '1' || process.env['NEXT_PHASE'] === 'phase-production-build';
}

/**
 * Like `isBuilding`, but also true in a process whose bundler has finished, since some frameworks prerender only then.
 * A server that such a process starts is a real one.
 */
export function isBuilder(): boolean {
  return isBuilding() || process.env[variable] === String(process.pid);
}

/** `isBuilder()` as an expression, for generated code. */
export const isBuilderCode: string = `['1', String(process.pid)].includes(process.env.${variable})`;

/** Returns the function that ends this build. Builds may be nested. */
export function beginBuild(): () => void {
  if (isBuilding()) return () => undefined;
  process.env[variable] = '1';
  return () => {
    process.env[variable] = String(process.pid);
  };
}

/** Called when a plugin's module loads, which is the only sign of a build that precedes the code of a configuration. */
export function suspectBuild(): void {
  mayBuild = true;
}

/**
 * A start cannot wait for the bundler's word, since the bundler waits for the configuration that awaits the start.
 * @throws ClusterError `bad_options` while it is unknown whether this process builds
 */
export async function expectKnownPurpose(call: string): Promise<void> {
  // Lets the configuration's later imports run, as the plugin may be one of them.
  await Promise.resolve();
  if (mayBuild && !isBuilder())
    throw badOptions(
      `${call} was called after Muster's plugin was imported, but before the bundler has said whether this is a build, which must not touch real state. In a configuration, load the module that starts the cluster with import() in the hook that needs it. Import the plugin only where a bundler gets it.`,
    );
}

/** For a process that serves, also after a build. */
export function forgetBuild(): void {
  mayBuild = false;
  if (!isBuilding()) delete process.env[variable];
}
