// The simulation's faults of stores: they fail, are full, are slow, or lose their contents.
import type { StoreProblem } from '../machines/store-health.ts';
import type { World } from '../simulation/world.ts';
import type { FaultOf } from './fault.ts';
import type { FaultRecorder } from './fault-recorder.ts';

type Ailing = 'store-failing' | 'store-full' | 'store-slow';
const ailments: Readonly<Record<Ailing, StoreProblem>> = {
  'store-failing': 'failing',
  'store-full': 'full',
  'store-slow': 'slow',
};

/** Injects faults into the stores for a while. It only counts if an operation was affected. */
export function injectStoreFaults(world: World, recorder: FaultRecorder, fault: FaultOf<Ailing>): void {
  let isFelt = false;
  const felt = (): void => {
    if (!isFelt) recorder.count(fault.kind);
    isFelt = true;
  };
  const healths = [world.node(fault.node).health, world.store.health];
  const well = healths.map((health) => health.ail(ailments[fault.kind], felt));
  const number = recorder.arm(fault, hitsOf(fault), fault.ms);
  const end = recorder.until(() => {
    for (const heal of well) heal();
    recorder.note('over', { number });
  });
  world.after(fault.ms, end);
}

/** Deletes the contents of the stores. */
export function loseStores(world: World, recorder: FaultRecorder, fault: FaultOf<'store-lost'>): void {
  const { isUp, health } = world.node(fault.node);
  const lost = [isUp && health.lose(), world.store.health.lose()];
  if (lost.some(Boolean)) recorder.begin(fault, hitsOf(fault), 0);
}

/** `s w1` is the store of a node's objects, and `s` the shared one. */
function hitsOf({ node }: { readonly node: string }): string[] {
  return [`s ${node}`, 's'];
}
