// Tells users what the operating system lets a node find and measure, and warns of what it cannot.

import { os } from '@muster/base/os';
import { sampled } from '../contract/limits.ts';
import { processes } from '../reaper/processes.ts';
import { unenforced } from './jobs/limits.ts';

const system = { linux: 'Linux', macos: 'macOS or BSD', windows: 'Windows' }[os.name];

/** Warns if processes of jobs can survive here. */
export function warnOfOrphans(warn: (line: string) => void): void {
  const { warning } = processes.abilities();
  if (warning !== undefined) warn(warning);
}

/** Warns if some of the limits that are set cannot be enforced here. */
export function warnOfLimits(names: ReadonlySet<string>, warn: (line: string) => void): void {
  const blind = unenforced(names, processes.abilities().measures);
  if (blind.length > 0)
    warn(
      `Limits of ${blind.join(', ')} are not enforced: this machine (${system}) cannot measure that. Run such jobs on Linux with /proc.`,
    );
}

/** Describes the features that this operating system offers a node. */
export function describeSystem(): string[] {
  const { measures, sampleMs, finds, escapes, warning } = processes.abilities();
  const blind = unenforced(new Set(sampled), measures);
  const lines = {
    finds: `the processes of a job ${finds}`,
    misses: escapes,
    measures: measures.length === 0 ? 'nothing' : `${measures.join(', ')} every ${sampleMs} ms`,
    ...(blind.length > 0 && { ignores: `limits of ${blind.join(', ')}, with a warning` }),
    ...(warning !== undefined && { warning }),
  };
  return [`system ${system}`, ...Object.entries(lines).map(([what, text]) => `   ${what.padEnd(12)} ${text}`)];
}
