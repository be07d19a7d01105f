// Lets executors share Node's compile cache, so that they start sooner.

import Module from 'node:module';

/** Node has these since 22.10. */
const { enableCompileCache, flushCompileCache } = Module as {
  readonly enableCompileCache?: (folder: string) => unknown;
  readonly flushCompileCache?: () => void;
};

/**
 * Enables Node's compile cache in this folder, so that modules which an earlier executor compiled are reused. Node
 * checks that their text is the same.
 */
export function useCompiled(folder: string): void {
  enableCompileCache?.(folder);
}

/** Writes the compiled modules to the cache now. Node would do so at exit, but executors are killed. */
export function keepCompiled(): void {
  flushCompileCache?.();
}
