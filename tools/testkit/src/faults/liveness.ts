// The simulation's liveness check: a healthy part of the cluster must answer while the rest stays broken.
import type { SimNode } from '../machines/sim-node.ts';
import type { World } from '../simulation/world.ts';
import type { Injector } from './injector.ts';
import { brokenForGood } from './injector.ts';

/** Number of requests that must succeed in sequence, and the timeout of each. */
const canaries = 50;
const canaryTimeout = 1_000;

/**
 * Checks liveness. Heals a core of the cluster, and breaks the rest permanently. Two leases later, fifty requests to the core
 * must succeed.
 */
export async function checkLiveness(world: World, injector: Injector): Promise<void> {
  const random = world.random.fork('core');
  const some = random.shuffled(world.nodes);
  const core = some.slice(0, 1 + random.int(some.length));
  world.quieten(); // A request that waits for a slot would prove nothing.
  injector.calm();
  for (const { id } of some.slice(core.length)) injector.breakForGood(id, random.pick(brokenForGood));
  world.history.observer('world')('core', { nodes: core.map(({ id }) => id) });
  // A fenced coordinator starts a new incarnation with its next request.
  await ask(world, core[0] as SimNode, 10_000);
  await world.pass(2 * world.constants.lease);
  const note = world.history.observer('world');
  for (let i = 0; i < canaries; i += 1) {
    const node = core[i % core.length] as SimNode;
    note('canary', { node: node.id, how: await ask(world, node, canaryTimeout) });
  }
}

/** The result of a small call at the node within this timeout in ms. */
async function ask(world: World, { id }: SimNode, timeout: number): Promise<string> {
  const { coordinator } = world;
  if (coordinator === undefined) return 'no coordinator';
  let how = `no answer within ${timeout} ms`;
  const call = coordinator.cluster.call('answer', undefined, { node: id, timeout, priority: 255 }).then(
    () => void (how = 'complete'),
    (error: unknown) => void (how = String(error)),
  );
  await world.settled(call, timeout + 1);
  return how;
}
