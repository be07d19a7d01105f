import { existsSync } from 'node:fs';
import { skipsFor } from './skips.ts';

export function lacksSqlite(): boolean {
  const isBuilt = existsSync(new URL('../../node_modules/better-sqlite3/build/Release', import.meta.url));
  return skipsFor(
    !isBuilt && !process.getBuiltinModule('node:sqlite') && 'SQLite is missing: node scripts/build-sqlite.mjs.',
  );
}
