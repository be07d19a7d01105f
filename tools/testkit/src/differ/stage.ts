// The interface and the layout (nodes, shards, limits) of the cluster on which `muster-differ` runs programs.
import type { ShardMap } from '@muster/coordinator';
import { ring } from '@muster/coordinator';
import type { Constants } from '@muster/rexi';
import type { Action } from './program.ts';
import type { ProgramStores, World } from './world.ts';

/** A cluster for programs, with stores. */
export interface Stage extends AsyncDisposable {
  readonly world: World;
  readonly stores: ProgramStores;
  /** Describes jobs and objects that exist although no program runs. Empty: there are none. */
  leftOver(): Promise<string>;
}

export const nodes: readonly string[] = ['n1', 'n2'];

/** Long limits, so that a busy machine loses no sessions and kills no processes that end slowly. */
export const constants: Partial<Constants> = { killGrace: 5_000, lease: 60_000 };

const places = ring({ shards: 4, replicas: 2, nodes: nodes.map((name) => ({ name })) });

/** The ids of shards are numbers, like those of all parts in programs. */
export const shards: ShardMap = {
  ...places,
  shards: places.shards.map((shard, id) => ({ ...shard, id: String(id) })),
};

/** Actions that only need jobs. */
export const jobActions: readonly Action['do'][] = ['ask', 'read', 'measure', 'query', 'map'];
