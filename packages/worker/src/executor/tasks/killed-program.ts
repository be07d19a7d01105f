// Explains the failure of a job's child process when the kernel has probably killed it for lack of memory.

import { outOfMemory } from '../../contract/out-of-memory.ts';
import { processes } from '../../reaper/processes.ts';

const hasRunOutOfMemory = processes.watchMemory?.();

/** The exit code of a shell whose program got SIGKILL. */
const killedInShell = 137;

/** The hint for the error of a program that the kernel has killed. The fields are those of `node:child_process` and execa. */
export function killedProgramHint(error: Error): string | undefined {
  const { signal, killed, code, status, exitCode, message } = error as Error & Record<string, unknown>;
  const gotSigkill =
    signal === 'SIGKILL' || [code, status, exitCode].includes(killedInShell) || message.includes('SIGKILL');
  if (!gotSigkill || killed === true || hasRunOutOfMemory?.() !== true) return undefined;
  return ` (a program was killed: ${outOfMemory})`;
}
