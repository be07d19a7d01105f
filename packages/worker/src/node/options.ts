// The options with which a node's parts are created.
import type { Registry } from '@muster/metrics';
import type { Clock, Constants, Entropy, TlsOptions, ToRunner, Transport } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import type { ChildProcess } from 'node:child_process';
import type { EventEmitter } from 'node:events';
import type { Executors } from '../contract/executor.ts';
import type { PoolOptions } from '../pool/pool-options.ts';
import type { JobLimits } from '../contract/limits.ts';
import type { Log } from '../log/log.ts';
import type { HealthAddress } from './health/health-server.ts';
import type { Labels } from './labels.ts';
import type { LaneOptions } from './lanes/lanes.ts';
import type { Temporary } from './temporary.ts';

/** The ways in which a node differs from a standalone one. */
export interface NodeRules {
  /** Executors that were started before the node, which closes them. Default: it starts its own. */
  readonly executors?: Executors;
  /** The registry for its metrics. Default: a new one. */
  readonly registry?: Registry;
  /** It ends when no executor starts any more, so that somebody restarts it. Default: yes. */
  readonly endsWithPool?: boolean;
  /** Other copies of its service may have nodes of the same names. Default: no. */
  readonly hasCopies?: boolean;
  /** An operator may drain it. Default: yes. */
  readonly allowsDrain?: boolean;
  /** Its runner delivers reminders and messages of actors while no service does. Default: yes. */
  readonly wakesActors?: boolean;
  /** It prepares for state that its jobs module does not declare: of an earlier module, a later one or another node. Default: yes. */
  readonly expectsOtherState?: boolean;
}

/** The options that the parts of a node read. */
export interface CoreOptions extends BaseNodeOptions {
  readonly rules?: NodeRules;
}

/** A runner of queues, as far as its node uses its process. @internal */
export interface RunnerChild extends EventEmitter, Pick<ChildProcess, 'pid' | 'connected' | 'kill' | 'stderr'> {
  send(message: ToRunner, sent: () => void): unknown;
}

/** The options of a node, except for the stores of its actors. */
export interface BaseNodeOptions {
  /** The node's name, unique in the cluster: 1 to 64 characters of A-Z a-z 0-9 . _ - */
  readonly id: string;
  /** The listen address, e.g. `wss://0.0.0.0:7101`, or `ws://127.0.0.1:7101` without TLS. Port 0 selects a free one. */
  readonly listen: string;
  /**
   * Additional names (`host:port`) under which the node can be dialled. Other nodes use the first one. Default: none.
   */
  readonly advertise?: readonly string[];
  /**
   * Services that cannot dial this node, as `host:port`: the node dials them, where they accept nodes (`accept` of `connect`). A name with
   * several addresses stands for as many services. Default: none.
   */
  readonly dial?: readonly string[];
  /**
   * The nodes of the cluster, which a node needs if its jobs module has a queue: their addresses, a string as for `--nodes` such as
   * `dns:nodes.example.org:7101` or `file:PATH`, or `none` for a single node. A promise is for addresses that are known only later. With them,
   * reminders and messages of actors need no connected service. Default:
   * a node with a queue does not start.
   */
  readonly peers?: string | readonly string[] | Promise<readonly string[]>;
  /** With `tls` and a queue: a certificate with OU=coordinator and its key, with which the node's runner connects. Default: that of `tls`, if it has this role too. */
  readonly runnerTls?: Pick<TlsOptions, 'cert' | 'key'>;
  /** The cluster secret, at least 16 bytes. Strings are encoded as UTF-8 without surrounding white space. */
  readonly secret: string | Uint8Array;
  /** The file that `secret` comes from. It is read every second and at each reload, so that the secret can change. */
  readonly secretFile?: string;
  /**
   * Certificates for `wss://`. The node's own must have its `id` as CN and OU=worker. It is used for incoming and
   * outgoing links. Default: none.
   */
  readonly tls?: TlsOptions;
  /** The module that exports the jobs: a path, or a `file:` URL. */
  readonly jobs: string;
  /** The node's own directory. It is created if necessary. */
  readonly dataDir: string;
  readonly lanes?: Readonly<Record<string, LaneOptions>>;
  /** Labels that coordinators can see, e.g. `{ zone: 'a' }`. Default: none. */
  readonly labels?: Labels;
  /** Changes nothing: a node has the defaults of `Cluster.start`. */
  readonly defaults?: 'start';
  /**
   * The HTTP address of `/healthz` and `/readyz`. Port 0 selects a free one. If only this machine can reach it, it also has
   * `/metrics`. Default: none.
   */
  readonly health?: HealthAddress;
  /**
   * The HTTP address of `/metrics`, which names jobs to everybody who can reach it. It may be that of `health`. Port 0 selects a
   * free one. Default: none.
   */
  readonly metrics?: HealthAddress;
  /** Limits for a single run of any job, whatever jobs and lanes declare. Default: none. */
  readonly limits?: JobLimits;
  /**
   * Whether `inline` jobs run in the node's own process, which then loads the jobs module. Default: no; they share
   * executors.
   */
  readonly inline?: boolean;
  /**
   * Whether the node polls for up to 0.3 ms instead of sleeping, while a nearby caller runs short jobs one after the other. Default:
   * yes, if it has more than one processor.
   */
  readonly polling?: boolean;
  /** Whether failures show the arguments and last log lines of their jobs to observers. Default: no. */
  readonly showJobData?: boolean;
  readonly constants?: Partial<Constants>;
  /** Required to listen beyond loopback without TLS. */
  readonly plaintext?: boolean;
  /** Maximum bytes of stored objects. Default 1 GiB. */
  readonly objectBudget?: number;
  readonly pool?: Pick<
    PoolOptions,
    | 'limits'
    | 'spares'
    | 'leftovers'
    | 'recycle'
    | 'execArgv'
    | 'env'
    | 'directory'
    | 'niceness'
    | 'loadTimeout'
    | 'warn'
    | 'localNodes'
    | 'maxWaitingPerProcessor'
    | 'keepsStdout'
  >;
  /** Receives the events of the node. */
  readonly note?: (event: string, facts: Record<string, unknown>) => void;
  /**
   * Receives the log lines of the node and its jobs (`ctx.log`). `muster-worker` writes them with pino. Its level can
   * be changed at any time. Default: warnings and errors go to stderr.
   */
  readonly log?: Log;
  /**
   * `close` waits for the actors as long as a drain would, and after `leaveQueues` for their cancelled messages. Only for nodes that all close together: otherwise an actor could start on another
   * one before its last snapshot is stored.
   * @internal
   */
  readonly savesAtClose?: boolean;
  /** Set if the data directory is temporary, and the user did not choose that. @internal */
  readonly temporary?: Temporary;
  /** For tests and simulation. */
  readonly seams?: {
    readonly clock?: Clock;
    readonly entropy?: Entropy;
    readonly transport?: Transport;
    readonly executors?: Executors;
  };
}

/** An invalid option. `detail` is its name, so that a command line can use its own spelling. */
export function bad(option: string, message: string, cause?: unknown): ClusterError {
  return new ClusterError('bad_options', message, { detail: option, ...(cause === undefined ? {} : { cause }) });
}

/** Turns an error of the part that uses an option into an error of that option. */
export function ofOption(option: string, error: unknown): unknown {
  const isOption = error instanceof ClusterError && error.code === 'bad_options';
  return isOption ? bad(option, error.message, error) : error;
}
