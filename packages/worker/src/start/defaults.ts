import { startDefaults } from '@muster/rexi';
import { isSharedKind } from '../actor/log-code.ts';
import type { NodeOptions } from './extensions.ts';

/** Fills in what the option `defaults` stands for. */
export function withDefaults(options: NodeOptions): NodeOptions {
  if (options.defaults === undefined) return options;
  const { directory = startDefaults.directory, leftovers = startDefaults.leftovers } = options.pool ?? {};
  const hasRoom = options.snapshots === undefined && isSharedKind(options.logs?.kind ?? '');
  const { snapshotsInLogs = hasRoom && startDefaults.snapshotsInLogs } = options;
  return { ...options, snapshotsInLogs, pool: { ...options.pool, directory, leftovers } };
}
