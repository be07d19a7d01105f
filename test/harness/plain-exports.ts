import type { Plugin } from 'vitest/config';

/** Runs as text at the end of a module, so it uses nothing of this file. */
function settle(exported: Record<string, unknown>): void {
  for (const [name, value] of Object.entries(exported))
    // In a cycle of imports, what a module passes on may not be there yet.
    if (value !== undefined) Object.defineProperty(exported, name, { value, writable: true });
  // V8 gives an object a fixed layout once it is searched as a prototype.
  for (const _ in Object.create(exported)) break;
}

/**
 * vitest makes each export a getter in a table, and each use of an import calls it, through every `index.ts` on the way. With plain
 * values, V8 can inline across modules. A spy on a module is then seen only by those who import that very module.
 */
export const plainExports: Plugin = {
  name: 'plain-exports',
  enforce: 'post',
  transform(code, id) {
    if (!/\/(?:src|packages\/[^/]+\/test)\/.*(?<!\.test)\.ts$/.test(id) || /^export let /m.test(code)) return undefined;
    return { code: `${code}\n;(${String(settle)})(__vite_ssr_exports__);`, map: null };
  },
};
