import type { Child } from './child.ts';
import type { Lab } from './lab.ts';
import { leftovers } from './leftovers.ts';
import { until } from './wait.ts';

/** The nodes that a demo says it has started: their ports are looked after from now on. */
export function nodesOf(lab: Lab, { output }: Child): { id: string; pid: number }[] {
  return Array.from(output.matchAll(/(n\d+) listens on ws:\/\/127\.0\.0\.1:(\d+), process (\d+)/g), (said) => {
    lab.ports.add(Number(said[2]));
    return { id: said[1] ?? '', pid: Number(said[3]) };
  });
}

/** Nothing of it is there any more: processes, sockets, files. */
export async function leavesNothing(lab: Lab): Promise<void> {
  await until('nothing is left', () => leftovers(lab).length === 0, 5_000).catch((error: unknown) => {
    throw new Error(`${String(error)} There are: ${leftovers(lab).join('; ')}`);
  });
}
