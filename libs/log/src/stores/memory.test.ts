import { describe, it } from 'vitest';
import { bundledSuite } from '../../test/bundled-suite.ts';
import { logSuite } from '../testing/index.ts';
import { memoryLogs } from './memory.ts';

logSuite({ describe, it }, 'memoryLogs', { open: () => memoryLogs() });
bundledSuite({ describe, it }, 'memoryLogs', { open: () => memoryLogs() });
