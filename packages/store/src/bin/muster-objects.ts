#!/usr/bin/env node
// The executable `muster-objects`. It installs signal handlers first, then loads and runs command.ts.

import { readPipes } from '@muster/base/os';

/** The signals that stop the object server. The first process of a container loses them unless it listens for them. */
const signals = ['SIGTERM', 'SIGINT'] as const;
const exit = (): void => process.exit(0);

readPipes(process.argv);
// Before anything else is loaded, which takes a while.
for (const signal of signals) process.on(signal, exit);
await (
  await import('./command.ts')
).run((end) => {
  for (const signal of signals) process.off(signal, exit).on(signal, end);
});
