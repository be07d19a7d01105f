import { describe, expect, it } from 'vitest';
import { bundledSuite, followTrimmedAnew } from '../testing/bundled-suite.ts';
import { logSuite } from '../testing/index.ts';
import { memoryLogs } from './memory.ts';

logSuite({ describe, it }, 'memoryLogs', { open: () => memoryLogs() });
bundledSuite({ describe, it }, 'memoryLogs', { open: () => memoryLogs() });

it('fails a follower whose log was written anew and trimmed up to its position', async () => {
  await expect(followTrimmedAnew(memoryLogs())).rejects.toMatchObject({ code: 'conflict' });
});
