/* oxlint-disable no-restricted-globals -- only the environment reaches the threads and processes of a build */
// Tells whether a bundler runs the service's modules in order to build it. A cluster must not touch real state then.

/** `1` while a build runs. Afterwards, the id of the process that has built. */
const variable = 'MUSTER_BUILDING';

/** What the nodes of a build do about state. */
export const duringBuild: { readonly refusal: string; readonly acceptsJobs: boolean } = {
  refusal: 'During a build, actors and queues have no state to read. Do not prerender a page that uses them.',
  acceptsJobs: true,
};

/** Whether a build runs in this process, or has started it. Next.js says so by itself. */
export function isBuilding(): boolean {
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

/** For a process that goes on to serve after its build. */
export function forgetBuild(): void {
  if (!isBuilding()) delete process.env[variable];
}
