// What a node's agent and the runner of its queues say to each other. After an upgrade they may be of different builds, so fields are only added.
import type { Constants } from './constants.ts';
import type { TlsOptions } from './transport/tls-source.ts';

/** The handler for runners. A kind of actors that has it is a queue. */
export const workHandler = 'work-off';

export interface RunnerSetup {
  /** Whether the agent sends `hold`. It may be of an earlier build, if the package was replaced. */
  readonly hasGate?: boolean;
  readonly node: string;
  /** Where the node listens, and its other names as `host:port`. */
  readonly address: string;
  readonly advertise: readonly string[];
  readonly dataDir: string;
  /** In base64. */
  readonly secret: string;
  readonly tls: (TlsOptions & { readonly id: string }) | undefined;
  readonly constants: Constants;
  /** Whether it delivers reminders and messages of actors while no service does. Default: no. */
  readonly wakes?: boolean;
}

export type ToRunner =
  | { readonly do: 'begin'; readonly setup: RunnerSetup }
  /** Addresses, or a text as for `--nodes`. It comes once. */
  | { readonly do: 'peers'; readonly peers: string | readonly string[] }
  /** What the jobs module has now. */
  | { readonly do: 'serve'; readonly queues: readonly string[]; readonly jobs: readonly string[] }
  /** Takes no more jobs, and kills those that still run after `ms`. Answered with `finished`. */
  | { readonly do: 'finish'; readonly ms: number }
  /** The attempt will not begin before the runner says `permitted`. `isReady`: it has its executor. */
  | { readonly do: 'hold'; readonly queue: string; readonly fence: number; readonly isReady: boolean }
  | { readonly do: 'exit' };

/** A queue that the runner cannot reach, or that exists twice. */
export interface QueueTrouble {
  readonly queue: string;
  /** For how long. */
  readonly ms: number;
  readonly why: string;
  /** Several nodes each keep a queue of this name. */
  readonly isDouble?: boolean;
}

export type FromRunner =
  /** At each heartbeat. */
  | { readonly is: 'alive'; readonly troubles: readonly QueueTrouble[] }
  /** Its jobs have ended, and the queues know it. */
  | { readonly is: 'finished' }
  | { readonly is: 'permitted'; readonly queue: string; readonly fence: number };
