// The flags and types that the subcommands of `muster actors` share.
import { option, toggle, type Given } from '@muster/base/cli';
import type { Terminal } from '../command.ts';
import { serviceFlags } from '../looking.ts';
import type { Subcommand } from '../subcommands.ts';

export const flags = {
  logs: option('STORE', 'a log store in place of --nodes; a directory only while its node is stopped'),
  json: toggle('for list, failed and nodes: prints one JSON document'),
  ...serviceFlags(),
};

/** The flags of the actions that reach nodes. */
export const ofNodes: readonly string[] = Object.keys(serviceFlags());

export type Arguments = Given<typeof flags>;

/** One of the things that `muster actors` does. */
export interface Action extends Subcommand {
  /** `args.words`: the words after its name. Resolves with the exit code. @throws ClusterError */
  run(args: Arguments, terminal: Terminal): Promise<number>;
}
