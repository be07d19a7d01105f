// Set up before each file. A table without rows declares no test, so no report would miss one.
import { describe, it } from 'vitest';

type Declare = ((this: unknown, rows: unknown, ...rest: unknown[]) => unknown) & { isWatched?: true };

type Api = Record<'each' | 'for', Declare> & { readonly fn: Api };

// Chains such as `it.concurrent` copy their functions from `fn`.
for (const api of ([it, describe] as unknown as Api[]).flatMap((one) => [one, one.fn]))
  for (const name of ['each', 'for'] as const) {
    const declare = api[name];
    // Files share their process.
    if (declare.isWatched) continue;
    api[name] = function (rows, ...rest) {
      if (process.env['CI'] && Array.isArray(rows) && rows.length === 0)
        throw new Error('A table of tests has no rows.');
      return declare.call(this, rows, ...rest);
    };
    api[name].isWatched = true;
  }
