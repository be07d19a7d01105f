import { freePort } from '@muster/rigs/servers';
import { Lab } from './lab.ts';
import type { Worker } from './worker.ts';

/** A port at which a service accepts nodes. */
export interface Place {
  readonly lab: Lab;
  readonly port: number;
  readonly accept: { readonly listen: string };
}

export async function place(labs: Lab[]): Promise<Place> {
  const lab = new Lab({ spares: 0, timeouts: 'real' });
  labs.push(lab);
  const port = await freePort();
  return { lab, port, accept: { listen: `127.0.0.1:${port}` } };
}

/** Starts nodes that dial this port. */
export function edge(lab: Lab, port: number, ids: readonly string[], args: readonly string[] = []): Promise<Worker[]> {
  return lab.nodes(ids, { args: ['--dial', `127.0.0.1:${port}`, ...args] });
}
