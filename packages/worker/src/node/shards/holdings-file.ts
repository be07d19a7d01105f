// Persists a node's holdings (its shard map, and the state of its replicas) in a file of its data directory.

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { badOptions, ClusterError } from '@muster/base';
import { replaceFile } from '@muster/base/files';
import { type Holdings, holdingsFileName } from '@muster/rexi';
import { makeIgnoredDirectory } from '../../contract/ignored-directory.ts';

/** Where a node keeps the shard map, and what it knows of its replicas. */
export interface HoldingsStore {
  /** The holdings that were written last before the node started. Undefined: nothing. */
  readonly found: Holdings | undefined;
  /** Resolves when it is durable. */
  write(holdings: Holdings): Promise<void>;
}

interface Written extends Omit<Holdings, 'map'> {
  readonly version: number;
  readonly map: { readonly term: number; readonly base64: string } | undefined;
}

/**
 * Stores which replicas a node holds, in the file `muster-shards` of its data directory. `refusal`: why it may not be
 * written.
 * @throws ClusterError `unavailable` if it cannot be understood
 */
export async function holdingsFile(dataDir: string, refusal?: string): Promise<HoldingsStore> {
  const path = join(dataDir, holdingsFileName);
  return {
    found: existsSync(path) ? parse(path, await readFile(path, 'utf8')) : undefined,
    async write({ map, ...rest }) {
      if (refusal !== undefined) throw badOptions(refusal);
      makeIgnoredDirectory(dataDir);
      const written: Written = {
        version: 1,
        ...rest,
        map: map && { term: map.term, base64: Buffer.from(map.bytes).toString('base64') },
      };
      await replaceFile(path, JSON.stringify(written));
    },
  };
}

function parse(path: string, text: string): Holdings {
  let cause: unknown;
  try {
    const { version, term, map, held, stale, frozen } = JSON.parse(text) as Written;
    if (version === 1 && Number.isInteger(term) && [held ?? [], stale, frozen ?? []].every(Array.isArray))
      return {
        term,
        held,
        stale,
        ...(frozen && { frozen }),
        map: map && { term: map.term, bytes: Buffer.from(map.base64, 'base64') },
      };
  } catch (error) {
    cause = error;
  }
  const todo = 'Upgrade the node, or replace it like a lost one';
  throw new ClusterError('unavailable', `${path} is damaged, or of a later version. ${todo}.`, { cause });
}
