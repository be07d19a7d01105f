import Module from 'node:module';

/** Node has these since 22.10. */
const { enableCompileCache, flushCompileCache } = Module as {
  readonly enableCompileCache?: (folder: string) => unknown;
  readonly flushCompileCache?: () => void;
};

/** From now on, modules are not compiled again that an earlier executor has kept in this folder. Node checks that their text is the same. */
export function useCompiled(folder: string): void {
  enableCompileCache?.(folder);
}

/** Node would write them when the process exits, but executors are killed. */
export function keepCompiled(): void {
  flushCompileCache?.();
}
