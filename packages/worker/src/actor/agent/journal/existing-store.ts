import type { PostgresOptions } from '@muster/backends/postgres';
import type { LogStore } from '@muster/log';
import type { ActorLogs } from './actor-logs.ts';

/** Resolves with undefined while there is no store to look at. */
export type Stored = () => Promise<LogStore | undefined>;

/** Opening a store creates its table or stream, which a migration or a restore may be about to do. So only `mayCreate` allows that. */
export function existingStore(
  logs: ActorLogs,
  config: { readonly kind: string } | undefined,
  mayCreate: boolean,
): Stored {
  let exists = mayCreate || config?.kind === 'redis' ? true : undefined;
  return async () => {
    if (config?.kind === 'postgres' && !logs.isOpen) {
      const { PostgresConnection } = await import('@muster/backends/postgres');
      const user = { kind: 'postgres log', table: { name: 'records', columns: '' } };
      exists ??= await PostgresConnection.finds(config as unknown as PostgresOptions, user);
    }
    return exists || logs.isOpen ? logs.unchecked() : undefined;
  };
}
