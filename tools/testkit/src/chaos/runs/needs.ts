// Checks whether this machine has the tools and privileges that a chaos scenario needs.
import { hasLmdb, hasLogServer } from '../bank/log-server.ts';
import { canMount } from '../process/disk.ts';
import { hasLimits } from '../process/limits.ts';
import { hasCgroup } from '../process/cgroup.ts';
import { hasNamespaces } from '../process/namespaces.ts';
import { faketime } from '../process/wall-clock.ts';
import { hasPostgres } from '../queue/database.ts';
import type { Need, Scenario } from './scenario.ts';

const has: Readonly<Record<Need, () => boolean>> = {
  prlimit: hasLimits,
  mount: canMount,
  namespaces: hasNamespaces,
  freezer: () => hasCgroup('freezer'),
  memory: () => hasCgroup('memory'),
  pids: () => hasCgroup('pids'),
  faketime: () => faketime() !== undefined,
  lmdb: hasLmdb,
  redis: () => hasLogServer('redis'),
  postgres: hasPostgres,
  nats: () => hasLogServer('nats'),
};
const reasons: Readonly<Record<Need, string>> = {
  prlimit: 'the command "prlimit" is missing',
  mount: 'only root can mount a small file system',
  namespaces: 'only root can create network namespaces, and the commands "ip" and "nsenter" are required',
  freezer: 'only root can create a control group that can be frozen, if the kernel supports it',
  memory: 'only root can create a control group with a memory limit, if the kernel supports it',
  pids: 'only root can create a control group with a process limit, if the kernel supports it',
  faketime: 'libfaketime is not installed; if it is in an unusual place, set MUSTER_FAKETIME to its path',
  lmdb: 'the package "lmdb" is not installed',
  redis: 'the command "redis-server" is missing',
  postgres: 'the command "postgres" or the package "pg" is missing',
  nats: 'the command "nats-server" is missing',
};
const known = new Map<Need, boolean>();

/** Why this machine cannot run a scenario. Undefined: it can. */
export function lacking({ needs }: Scenario): string | undefined {
  if (needs === undefined) return undefined;
  if (!known.has(needs)) known.set(needs, has[needs]());
  return known.get(needs) === true ? undefined : reasons[needs];
}
