// Set up before each file. A table without rows declares no test, so no report would miss one.
import { describe, it } from 'vitest';

type Declare = ((this: unknown, rows: unknown, ...rest: unknown[]) => unknown) & { isWatched?: true };

type Api = Record<'each' | 'for', Declare> & { readonly fn: Api; extend?: (...fixtures: unknown[]) => Api };

function watch(given: Api): Api {
  // Chains such as `it.concurrent` copy their functions from `fn`.
  for (const api of [given, given.fn]) {
    // Files share their process.
    if (api.each.isWatched) continue;
    for (const name of ['each', 'for'] as const) {
      const declare = api[name];
      api[name] = function (rows, ...rest) {
        if (process.env['CI'] && Array.isArray(rows) && rows.length === 0)
          throw new Error('A table of tests has no rows.');
        return declare.call(this, rows, ...rest);
      };
      api[name].isWatched = true;
    }
    const { extend } = api;
    if (extend !== undefined)
      api.extend = function (...fixtures) {
        return watch(extend.apply(this, fixtures));
      };
  }
  return given;
}

for (const api of [it, describe]) watch(api as unknown as Api);
