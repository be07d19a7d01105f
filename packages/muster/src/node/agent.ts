// An agent with actors and queued jobs that runs without the rest of a node, for tests and the simulation.
import { wallClock } from '@muster/base';
import { memoryLogs } from '@muster/log';
import { Registry } from '@muster/metrics';
import type { ActorsOptions } from '@muster/actor/node';
import type { Gate, Jobs } from '@muster/worker';
import { ActorExtension, ActorLogs, Actors, memorySnapshots, type Snapshots } from '@muster/actor/node';
import { Agent as BaseAgent, noLog, type AgentOptions as BaseAgentOptions } from '@muster/worker';
import { queueKinds } from '@muster/queue/node';

interface ExtensionOptions extends Pick<BaseAgentOptions, 'log' | 'metrics'> {
  /** The store for actors' snapshots. Default: memory. */
  readonly snapshots?: Snapshots;
  /** Where the state of durable actors is. Default: in memory. */
  readonly logs?: ActorLogs;
  /** Makes the node's actors. Default: plain `Actors`. */
  readonly actors?: ((options: ActorsOptions) => Actors) | undefined;
  /** Milliseconds since the epoch. Default: the machine's. */
  readonly wallClock?: () => number;
  /** Holds queued jobs back until their queue lets them begin. Default: they begin at once. */
  readonly gate?: Gate | undefined;
}

export interface AgentOptions extends BaseAgentOptions, ExtensionOptions {}

/** The worker's agent with the actor and queue extensions. It has no queue runner. */
export class Agent extends BaseAgent {
  declare readonly jobs: Jobs & { readonly actors: Actors };

  constructor(options: AgentOptions) {
    const { metrics = new Registry() } = options;
    super({ ...options, metrics });
    withExtensions(this.jobs, { ...options, metrics });
  }
}

export function withExtensions(jobs: Jobs, options: ExtensionOptions): Agent['jobs'] {
  const { log = noLog, metrics = new Registry(), actors = (given) => new Actors(given) } = options;
  const { snapshots = memorySnapshots(), logs = new ActorLogs('', memoryLogs()) } = options;
  const extension = new ActorExtension({ jobs, log, metrics }, (host) =>
    actors({ ...host, snapshots, logs, wallClock: options.wallClock ?? wallClock }),
  );
  void extension.load();
  jobs.extensions.push(extension, { kindOf: queueKinds(options.gate) });
  return Object.assign(jobs, { actors: extension.loaded as Actors });
}
