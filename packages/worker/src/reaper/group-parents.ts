// Finds the cgroups below which a node may create those of its executors.
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { MemoryGroup } from './memory-group.ts';

/**
 * The name of a node's own cgroup (v2) within one that was delegated to it. Executors get theirs next to it, because
 * the kernel does not limit subgroups of a group that contains processes, except for the root.
 */
const agentGroupName = 'muster-agent';

/** Where this process can create cgroups (v2) to find processes. Undefined: nowhere. */
export function parentOfGroups(): string | undefined {
  const parent = parentFor(groupOf('self'));
  return parent !== undefined && canCreate(parent, () => true) ? parent : undefined;
}

/** Where this process can create cgroups of either version with a memory limit. Undefined: nowhere. */
export function parentOfMemoryGroups(): string | undefined {
  const own = groupOf('self');
  const parent = parentFor(own);
  if (parent !== undefined && parent !== own) enableMemory(parent);
  const limits = (group: string): boolean => MemoryGroup.of(group) !== undefined;
  return [parent, groupOf('self', 'memory')].find((one) => one !== undefined && canCreate(one, limits));
}

/** Whether a process is in this group of the memory controller (v1). */
export function isInMemoryGroup(pid: number, group: string | undefined): boolean {
  return group !== undefined && groupOf(pid, 'memory') === group;
}

/** The parent of the executors' groups for a node in this group. */
export function parentFor(own: string | undefined): string | undefined {
  return own !== undefined && basename(own) === agentGroupName ? dirname(own) : own;
}

function enableMemory(parent: string): void {
  try {
    writeFileSync(join(parent, 'cgroup.subtree_control'), '+memory');
  } catch {
    // The group was delegated without the memory controller.
  }
}

/** Whether a suitable group can be created there. */
function canCreate(parent: string, isSuitable: (group: string) => boolean): boolean {
  const trial = join(parent, `muster-trial-${process.pid}`);
  try {
    mkdirSync(trial);
    const such = isSuitable(trial);
    rmdirSync(trial);
    return such;
  } catch {
    return false;
  }
}

/** The directory of a process's cgroup (v2), or of the one that it has for a controller of the older hierarchies (v1). */
export function groupOf(pid: number | 'self', controller?: string): string | undefined {
  try {
    const groups = readFileSync(`/proc/${pid}/cgroup`, 'utf8');
    return ownGroup(readFileSync('/proc/self/mountinfo', 'utf8'), groups, controller);
  } catch {
    return undefined;
  }
}

/** Like `groupOf`, from the texts of `mountinfo` and `cgroup` in /proc. Undefined: there is no such hierarchy. */
export function ownGroup(mounts: string, groups: string, controller?: string): string | undefined {
  const [group, mounted] =
    controller === undefined
      ? [/^0::(.+)$/m, / - cgroup2 /]
      : [
          new RegExp(`^\\d+:(?:[^:]+,)?${controller}(?:,[^:]+)?:(.+)$`, 'm'),
          new RegExp(` - cgroup .*[ ,]${controller}(,|$)`),
        ];
  const [, path] = group.exec(groups) ?? [];
  const mount = mounts.split('\n').find((line) => mounted.test(line));
  const [, , , top, point] = mount?.split(' ') ?? [];
  if (path === undefined || top === undefined || point === undefined) return undefined;
  const below = relative(top, path);
  return below.startsWith('..') ? undefined : join(point, below);
}
