/* oxlint-disable no-restricted-globals -- this shell reads its process */

/** The environment as the service's code sees it. A test in Jest has a `process` of its own, which `sandbox.cjs` announces. */
export function serviceEnvironment(): NodeJS.ProcessEnv {
  return ((Reflect.get(globalThis, Symbol.for('muster.process')) as NodeJS.Process | undefined) ?? process).env;
}
