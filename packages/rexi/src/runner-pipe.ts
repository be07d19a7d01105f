// The messages between a node's agent and the runner of its queues. After an upgrade they may be of different builds, so fields
// are only added.
import type { Constants } from './constants.ts';
import type { TlsOptions } from './transport/tls-source.ts';

/** The handler for runners. A kind of actors that has it is a queue. */
export const workHandler = 'work-off';

/** A file in the data directory of a node whose logs end with it. It has the warning that a queue gives, if any. */
export const temporaryMark = 'temporary-logs';

/** Whether a name like `mails.add` is that of a message to a queue among these jobs. */
export function isOfQueue(name: string, jobs: { has(name: string): boolean }): boolean {
  return name.includes('.') && jobs.has(`${name.slice(0, name.indexOf('.'))}.${workHandler}`);
}

/** The text that loggers, commands and the dashboard show for a queue that only has a log. */
export function aboutFormerQueue(name: string): string {
  return `The queue "${name}" is no longer exported, so any jobs in it do not run. Let another take them over: queue({ renamedFrom: ['${name}'] }).`;
}

/** An observer's request for the data of a queue. */
export interface QueueRequest {
  readonly queue: string;
  readonly id?: string | undefined;
  readonly state?: string | undefined;
  /** A node of 0.6 refuses this field and the following ones. */
  readonly job?: string | undefined;
  readonly key?: string | undefined;
  readonly search?: string | undefined;
  /** The first is 1. */
  readonly page?: number | undefined;
  readonly ofSchedules?: boolean | undefined;
  /** Asks for keys, arguments, results, progress and log lines too. Nodes give them only to operators. */
  readonly withData?: boolean | undefined;
}

export interface RunnerSetup {
  /** Tells a runner of 0.6 that the agent sends `hold`. An agent starts such a runner after a rollback. */
  readonly hasGate: true;
  readonly node: string;
  /** Where the node listens, and its other names as `host:port`. */
  readonly address: string;
  readonly advertise: readonly string[];
  /** With TLS: those of its addresses that its certificate has. */
  readonly certified?: readonly string[] | undefined;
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
  /** Addresses, or a string as for `--nodes`. It comes once. */
  | { readonly do: 'peers'; readonly peers: string | readonly string[] }
  /** The node's secrets from now on, in base64. */
  | { readonly do: 'secrets'; readonly secrets: readonly string[] }
  /** The current content of the jobs module. */
  | {
      readonly do: 'serve';
      readonly queues: readonly string[];
      readonly jobs: readonly string[];
      readonly messages?: readonly string[];
    }
  /** Answered with `seen`. */
  | { readonly do: 'look'; readonly serial: number; readonly question: QueueRequest }
  /** From now on, takes only jobs that somebody waits for. */
  | { readonly do: 'wind-down' }
  /** Takes only jobs that queued jobs wait for, and kills those that still run after `ms`. Answered with `finished`. */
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
  /** The queue answers, but cannot read its inbox. */
  readonly isInbox?: boolean;
}

export type FromRunner =
  /** At each heartbeat. */
  | {
      readonly is: 'alive';
      readonly troubles: readonly QueueTrouble[];
      /** Why a peer and this node do not accept each other. */
      readonly refusal?: string | undefined;
      /** The queues of all peers, once they are known. */
      readonly known?: readonly string[] | undefined;
      readonly renamed?: readonly (readonly [queue: string, isEmpty: boolean])[];
    }
  | { readonly is: 'seen'; readonly serial: number; readonly value?: unknown; readonly error?: string }
  /** Its jobs have ended, and the queues know it. */
  | { readonly is: 'finished' }
  | { readonly is: 'permitted'; readonly queue: string; readonly fence: number };
