// The failpoints of test builds, which kill the process at a named point.

/* oxlint-disable no-restricted-globals -- only loaded under the export condition of test builds */
import { writeSync } from 'node:fs';
import type { Failpoint } from './off.ts';

/**
 * Reads `MUSTER_FAILPOINT=name` or `name:count`. When the process reaches that point for the count-th time (default 1),
 * it writes a line to stderr and kills itself with SIGKILL, like a crash.
 */
const [target, count = '1'] = (process.env['MUSTER_FAILPOINT'] ?? '').split(':');
let remaining = Number(count);

export function failpoint(name: Failpoint): void {
  if (name !== target) return;
  remaining -= 1;
  if (remaining !== 0) return;
  writeSync(2, `failpoint ${name}\n`);
  process.kill(process.pid, 'SIGKILL');
}
