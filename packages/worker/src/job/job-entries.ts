// Parses and validates, in the agent, the table of jobs that an executor sends after loading the jobs module.

import { orUndefined } from '@muster/base';
import { maxListed } from '@muster/rexi';
import { InvalidMessage } from '../wire/inbox.ts';
import { wrongRule } from '../contract/actor-table.ts';
import { checkLimits } from '../contract/limits.ts';
import type { ActorRole, JobEntry } from '../contract/executor.ts';
import { isIsolation } from './load.ts';

/** Maximum length of a job name in bytes, as in casts. */
const maxNameBytes = 128;

/**
 * Checks the job table of an executor. The user's module has already run there, and the table must fit into a message.
 * @throws InvalidMessage
 */
export function readEntries(json: string): JobEntry[] {
  const entries = orUndefined((): unknown => JSON.parse(json));
  if (!Array.isArray(entries) || !entries.every(isEntry)) throw new InvalidMessage('a table of jobs that is none');
  if (entries.length > maxListed)
    throw new InvalidMessage(`a table of ${entries.length} jobs; the limit is ${maxListed}`);
  return entries;
}

function isEntry(value: unknown): value is JobEntry {
  if (typeof value !== 'object' || value === null) return false;
  const entry = value as Partial<Record<keyof JobEntry, unknown>>;
  const { name, stream, isolation, lane, limits, actor } = entry;
  const { idempotent = false, resumable = false, ranged = false, writes = false } = entry;
  if (typeof name !== 'string' || name === '' || Buffer.byteLength(name) > maxNameBytes) return false;
  if (limits !== undefined && !isLimits(limits)) return false;
  if (actor !== undefined && !isRole(actor, name)) return false;
  if (
    [idempotent, resumable, ranged, writes === 'commutative' || writes].some(
      (declared) => typeof declared !== 'boolean',
    )
  )
    return false;
  return typeof stream === 'boolean' && isIsolation(isolation) && typeof lane === 'string';
}

function isLimits(value: unknown): boolean {
  try {
    checkLimits(value, 'A job');
    return true;
  } catch {
    return false;
  }
}

function isRole(value: unknown, name: string): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const { kind, concurrent, rules } = value as Partial<Record<keyof ActorRole, unknown>>;
  if (typeof kind !== 'string' || !name.startsWith(`${kind}.`) || typeof concurrent !== 'boolean') return false;
  return typeof rules === 'object' && rules !== null && wrongRule(rules) === undefined;
}
