/**
 * The process operations of the current system. Only worker nodes need them, so this is an entry of its own,
 * `@muster/base/processes`.
 */
import { linuxProcesses } from './linux/processes.ts';
import { macosProcesses } from './macos/processes.ts';
import { name } from './name.ts';
import type { Processes } from './processes.ts';
import { windowsProcesses } from './windows/processes.ts';

export type {
  Forks,
  ProcessorTimes,
  ProcessTree,
  ProcessView,
  Resident,
  TreeKiller,
  TreeUsage,
  UsageMeter,
} from './processes.ts';
export { releaseSignal, reserveSignal } from './reserve-signal.ts';
/** For cgroups, which only Linux has. */
export { isAlive, statOf } from './linux/proc.ts';

export const processes: Processes = { linux: linuxProcesses, macos: macosProcesses, windows: windowsProcesses }[name]();
