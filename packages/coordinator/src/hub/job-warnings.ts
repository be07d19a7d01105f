import { warn } from '@muster/base';
import type { JobWarning } from '@muster/rexi';
import type { Seams } from './connect-options.ts';

/** Jobs choose the texts, so there is a limit. */
const maxWarnings = 1_000;

export type WarnOfJob = (
  warning: JobWarning & { readonly message: string },
  request: { readonly job: string; readonly parts: readonly { readonly shard: unknown }[] },
) => void;

/** Passes each warning of jobs on once. */
export function jobWarnings(report: Seams['warn'] = (text, code) => warn(text, { code })): WarnOfJob {
  const warned = new Set<string>();
  return ({ message, code, overShards }, { job, parts }) => {
    const text = overShards ? `The job "${job}" ran on several shards. ${message}` : message;
    if (warned.has(text) || warned.size >= maxWarnings) return;
    if (overShards && parts.every(({ shard }) => shard === parts[0]?.shard)) return;
    warned.add(text);
    report(text, code);
  };
}
