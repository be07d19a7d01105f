import type { Cluster } from '@muster/coordinator';
import type { Arguments, Options } from '../arguments.ts';
import type { Terminal } from '../command.ts';
import { clusterOf as connected } from '../looking.ts';

/** One of the things that `muster actors` does. */
export interface Action {
  /** Its command line after `muster actors`, and what it does. */
  readonly usage: readonly [line: string, says: string];
  readonly options: Options;
  /** `args.words`: the words after its name. Resolves with the exit code. @throws ClusterError */
  run(args: Arguments, terminal: Terminal): Promise<number>;
}

export const clusterOptions: Options = {
  ...{ nodes: 'text', secret: 'text' },
  ...{ 'tls-ca': 'text', 'tls-cert': 'text', 'tls-key': 'text', 'tls-pin': 'text' },
};

/** Connects as a service does. @throws ClusterError */
export function clusterOf(args: Arguments): Promise<Cluster> {
  return connected(args, { reminders: false });
}
