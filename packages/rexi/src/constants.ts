import { badOptions } from '@muster/base';

/** The protocol's one table of constants. Times in milliseconds, sizes in bytes. */
export const defaults = {
  /** Time between heartbeats. */
  heartbeat: 1_000,
  /** Missing heartbeats after which a peer is suspect. */
  suspectAfter: 3,
  /** The lease of a session. It counts from the newest timestamp that was echoed to the node. */
  lease: 5_000,
  /** How long the guardian renews leases for a coordinator that sends no heartbeat. */
  vouch: 30_000,
  /** Time between the abort signal and SIGKILL. */
  killGrace: 250,
  /** Time within which a kill must be done. */
  kill: 500,
  /** Time for each step of connecting. A request waits as long for a lost node, or twice as long if it was lost before. */
  connect: 5_000,
  /** Time without a byte written, after which a link is given up. */
  write: 10_000,
  /** How long a job waits for its start. */
  startWait: 60_000,
  /** How long a stream waits for an ack. */
  ackWait: 60_000,
  /** How often an unchanged ack is repeated, which means "still wanted". */
  stillWanted: 20_000,
  /** Unread rows of one stream. Grows for distant nodes and quick readers, unless it is configured. */
  windowRows: 4_096,
  /** The same in bytes. */
  windowBytes: 1_048_576,
  /** Unread bytes of all streams of a coordinator. */
  windowBudget: 67_108_864,
  /** Largest frame. */
  frame: 65_536,
  /** An eighth of this is the initial limit on bytes that are sent but not acknowledged. */
  inFlight: 262_144,
  /** The largest value to which that limit grows. */
  inFlightMax: 4_194_304,
  /** The delay that unacknowledged bytes may add to a round trip. */
  inFlightTime: 25,
  /** Largest message, the sum of its frames. */
  message: 16_777_216,
  /** Waiting control bytes after which a session is given up. */
  controlQueue: 4_194_304,
  /** Control frames without a session-ack after which a session is given up. */
  controlFrames: 4_096,
  /** Waiting body bytes after which a link is given up, if its peer does not read and still asks for more. */
  bodyQueue: 134_217_728,
  /** Open questions of one link: requests, and kills to be confirmed. */
  questions: 1_024,
  /** Jobs of one session. A further job fails with `overloaded`. */
  jobs: 65_536,
  /** Bytes of progress and logs of one session that wait at the node; more waits in its executors. */
  noticeQueue: 8_388_608,
  /** Levels of one value. */
  depth: 512,
  /** Items of one value, or of one batch of rows. */
  items: 1_048_576,
  /** Longest key of one value, in UTF-8. */
  keyBytes: 8_192,
  /** Time for running jobs when a node drains. */
  drain: 30_000,
  /** How long a node remembers that a coordinator was declared dead, and refuses its jobs. */
  fence: 3_600_000,
  /** Time after which a session ends if the links of both coordinator and guardian were closed. */
  closedGrace: 1_000,
  /** Time after which the next replica is asked if a stream is not ready. */
  hedgeInit: 200,
  /** Job counters registered with the guardian at a time. */
  block: 4_096,
} as const;

/** The largest message with the arguments or the result of a job, for a peer with the capability `large-values`. */
export const largeMessage: number = 2 ** 28;

/** Every constant can be configured: `--set lease=2000` on the command line, `{ lease: 2000 }` in code. */
export type Constants = { readonly [Name in keyof typeof defaults]: number };

/** The default minimum and maximum of a constant. A timer of more ms than this maximum would fire at once. */
const defaultBounds = [1, 2 ** 31 - 1] as const;

/** Limits that differ from the default ones. */
const bounds: { readonly [Name in keyof Constants]?: readonly [min: number, max: number] } = {
  killGrace: [0, 65_535],
  frame: [64, 65_536],
  inFlight: [64, defaultBounds[1]],
};

/**
 * Returns the protocol's table of timeouts and limits, with some values overridden.
 * @throws ClusterError `bad_options` for an unknown name, or a value that is not a whole number within its bounds.
 */
export function constants(changes: Partial<Constants> = {}): Constants {
  for (const [name, value] of Object.entries(changes)) {
    if (!Object.hasOwn(defaults, name)) {
      throw badOptions(`Unknown constant "${name}"; known: ${Object.keys(defaults).join(', ')}.`);
    }
    const [min, max] = bounds[name as keyof Constants] ?? defaultBounds;
    if (!Number.isSafeInteger(value) || value < min || value > max) {
      throw badOptions(
        `The constant "${name}" must be a whole number from ${min} to ${max}; got ${typeof value === 'string' ? JSON.stringify(value) : value}.`,
      );
    }
  }
  return Object.freeze({ ...defaults, ...changes });
}

/** The grace of jobs whose service, session or node ends. It leaves half of `kill` for the kill itself. */
export function graceAtEnd({ killGrace, kill }: Pick<Constants, 'killGrace' | 'kill'>): number {
  return Math.min(killGrace, Math.floor(kill / 2));
}

/** The coordinator's bound: after this much silence a job of a lost session is surely dead. */
export function surelyDeadAfter(table: Pick<Constants, 'lease' | 'kill'>): number {
  return 1.1 * table.lease + table.kill;
}
