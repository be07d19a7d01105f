// Finds the settings of a Redis server that can lose acknowledged writes. `WriteGuard` refuses or warns about them.

/** How a server's settings can lose what it has acknowledged. Each risk continues the sentence "Its Redis …". */
export interface Risks {
  /** Any data can be lost, or the server does not show its settings. */
  readonly grave: readonly string[];
  /** A crash loses the last writes. */
  readonly slight: readonly string[];
}

/**
 * Finds settings that could lose data in a server's answers to INFO and to CONFIG GET. `expires`: the feature needs keys with a
 * time limit.
 */
export function risksIn(info: string, expires: boolean): Risks {
  const grave: string[] = [];
  const slight: string[] = [];
  const policy = /^maxmemory_policy:(\S+)/m.exec(info)?.[1];
  const hasFile = /^aof_enabled:(\d)/m.exec(info)?.[1];
  const flushes = /^appendfsync,(everysec|no)$/m.exec(info)?.[1];
  const evicts = policy?.startsWith('allkeys') === true || (expires && policy?.startsWith('volatile') === true);
  if (policy === undefined || hasFile === undefined)
    grave.push('does not show whether it persists and keeps writes (allow INFO)');
  if (evicts && !/^maxmemory:0\s/m.test(info))
    grave.push(`may evict it (maxmemory-policy is ${policy}; set noeviction)`);
  if (hasFile === '0') grave.push('does not persist each write (set appendonly yes and appendfsync always)');
  if (flushes) slight.push(`answers before it has saved a write (appendfsync is ${flushes}; set always)`);
  if (/^no-appendfsync-on-rewrite,yes$/m.test(info))
    slight.push('flushes no write while it saves in the background (set no-appendfsync-on-rewrite no)');
  return { grave, slight };
}
