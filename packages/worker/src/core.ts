// The exports that a service needs before it starts a node in its own process. Nobody imports it by name: see scripts/bundle.mjs.
export { isSharedKind } from './actor/log-code.ts';
export { readSecret } from './bin/secret.ts';
export { makeIgnoredDirectory } from './contract/ignored-directory.ts';
export { checkReuse } from './contract/reuse.ts';
export { ignoreSignals } from './executor/ignore-signals.ts';
export { initOfChildren, writeInit } from './native/init.ts';
export { hasPreloads, inheritedFlags, sortFlags, wordsOf } from './pool/node-flags.ts';
export { loadServicePool } from './start/load-service-pool.ts';
export { processes, statOf } from './reaper/processes.ts';
export { removeTree } from './reaper/remove-tree.ts';
export { supervisorChild } from './supervisor/nested.ts';
export { startSupervisor, Supervisor } from './supervisor/supervisor.ts';
