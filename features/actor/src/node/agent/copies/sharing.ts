// Turns a service's options into the settings with which its nodes share actors with other copies (`ActorOwnership`).

import { livenessOf, machineMark } from '@muster/base/os';
import type { Constants } from '@muster/rexi';
import { constants as tableOf } from '@muster/rexi';
import { renewalsPerLease } from './lease-log.ts';
import type { OwnershipOptions } from './actor-ownership.ts';

/** The options of a service that concern its copies. */
export interface CopyChoices extends Partial<Pick<OwnershipOptions, 'plainActors' | 'left' | 'renewed'>> {
  readonly work?: boolean | undefined;
  readonly constants: Partial<Constants> | undefined;
}

interface Sharing extends Pick<
  OwnershipOptions,
  'works' | 'plainActors' | 'left' | 'renewed' | 'leaseMs' | 'hasEnded'
> {
  readonly self: Pick<OwnershipOptions['self'], 'ms' | 'machine' | 'pid'>;
}

/** Derives the lease times and this node's identity in the directory from the service's options. */
export function sharingOf({ work = true, plainActors, left, renewed, constants }: CopyChoices): Sharing {
  const { lease, kill } = tableOf(constants);
  // A node may block just before a renewal. The reaper then needs a lease and a kill.
  const ms = lease + lease / renewalsPerLease + 2 * kill;
  // oxlint-disable-next-line no-restricted-globals -- this shell says which process the node is
  const self = { ms, machine: machineMark(), pid: process.pid };
  return {
    works: work,
    plainActors,
    left,
    renewed,
    leaseMs: lease,
    self,
    hasEnded: (pid) => livenessOf(pid) === 'ended',
  };
}
