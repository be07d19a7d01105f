/**
 * How a server's settings can lose what it has acknowledged, by its answers to INFO and to CONFIG GET. `expires`: the
 * feature needs keys with a time limit.
 */
export function risksIn(info: string, expires: boolean): string[] {
  const [, policy, keys] = /^maxmemory_policy:((allkeys|volatile)\S*)/m.exec(info) ?? [];
  const evicts = (keys === 'allkeys' || (keys === 'volatile' && expires)) && !/^maxmemory:0\s/m.test(info);
  const [, flushes] = /^appendfsync,(everysec|no)$/m.exec(info) ?? [];
  const unsaved = /^aof_enabled:0/m.test(info)
    ? 'does not persist each write (set appendonly yes and appendfsync always)'
    : flushes && `answers before it has saved a write (appendfsync is ${flushes}; set always)`;
  return [
    ...(evicts ? [`may evict it (maxmemory-policy is ${policy}; set noeviction)`] : []),
    ...(unsaved ? [unsaved] : []),
    ...(/^no-appendfsync-on-rewrite,yes$/m.test(info)
      ? ['flushes no write while it saves in the background (set no-appendfsync-on-rewrite no)']
      : []),
  ];
}
