// The version of this build, and the protocol features (capabilities) that it announces to peers in the handshake.

/** The version of this build, and of the package: `npm run fix` copies it to package.json. */
export const version = '0.7.0';

/**
 * The features that this build announces. Names are permanent, since a peer of 0.6 falls back or refuses a request if it misses one.
 * Every accepted peer has those up to `large-casts`, so only later ones need a check. To add one, see PROTOCOL.md, section 2.3.
 */
export const capabilities: Readonly<
  Record<
    | 'time-to-drain'
    | 'nested-requests'
    | 'actor-lives'
    | 'actor-messages'
    | 'due-waits'
    | 'early-acks'
    | 'node-age'
    | 'interleaving'
    | 'late-arguments'
    | 'escaped-keys'
    | 'idempotency-keys'
    | 'actor-homes'
    | 'log-batches'
    | 'stored-shards'
    | 'batches'
    | 'attempt-facts'
    | 'map-places'
    | 'writers'
    | 'queue-children'
    | 'large-values'
    | 'service-objects'
    | 'moving-snapshots'
    | 'recalls'
    | 'sole-keys'
    | 'spans'
    | 'releases'
    | 'child-casts'
    | 'kept-files'
    | 'start-defaults'
    | 'large-casts'
    | 'second-secret'
    | 'late-work'
    | 'over-shards'
    | 'attachments'
    | 'deep-values',
    string
  >
> = {
  'time-to-drain': 'Understands how long jobs may run on a draining node: `left` in `go-away`, and `drain-time`.',
  'nested-requests': 'Runs requests of the jobs that it has cast (`ask`), as their children.',
  'actor-lives':
    'Deletes, lists and wakes durable actors: `$delete`, `$list`, `$read`, `$wake`. It also knows `$vacate` (section 4.5).',
  'actor-messages':
    'Delivers or receives the durable messages of actors, and lets requests of handlers outlive their caller (section 4.5).',
  'due-waits': 'Holds back its answer to `actors-due` until an actor is due: `waitMs` (section 4.5).',
  'early-acks': 'Acks everything that it has read of a stream when no more of it has arrived (section 6, rule 4).',
  'node-age': 'Reads for how long a node has been running when it accepts a session: `age` in `session-accepted`.',
  interleaving: 'Reads body messages that are under way in turns, and acks a frame at once if asked to (section 3).',
  'late-arguments': 'Takes large arguments behind their cast (`cast-args`), so that later casts can overtake them.',
  'escaped-keys':
    'Reads values with the header `13`: keys that begin with U+FEFF, and `__proto__` in a Map (section 5).',
  'idempotency-keys': 'Reads `idempotencyKey` in the part of a message to an actor (section 4.5).',
  'actor-homes': 'Keeps or carries the roster of the nodes that hold logs of durable actors (section 4.5).',
  'log-batches': 'Moves many logs with one order, and keeps `moves` and `address` in the roster (section 4.5).',
  'stored-shards': 'Keeps a shard map, and refuses casts for replicas that it does not have whole (section 4.8).',
  batches: 'Runs a function for each item of a batch (section 4.9).',
  'attempt-facts': 'Says, or records, which kills are timeouts and which casts are retries: `overdue`, `recast`.',
  'map-places':
    'Limits how many calls of a map run (`ofMap` in `cast`), and knows how many can (`places` in `session-accepted`).',
  writers: 'Knows which jobs change their shard: `writers` in `session-accepted` and `jobs-changed`.',
  'queue-children':
    'Kills the programs of a job that descends from a queued one, before it reports its end: `ofQueue` in `cast`.',
  'large-values': 'Reads arguments and results that are as large as objects, in messages of up to 256 MiB (section 3).',
  'service-objects': 'Serves, or fetches, objects that a coordinator holds (section 4.1).',
  'moving-snapshots': 'Gives, takes or carries snapshots of actors: `$snapshot` (section 4.5).',
  recalls: 'Gives back functions that have not begun, so that a new node can run them: `recall`.',
  'sole-keys': 'Reads the mark of a key that only its reply has (section 4.1).',
  'deep-values': 'Reads values of more than 32 levels, and keys of more than 256 bytes (section 5).',
  'second-secret': 'Reads proofs of further secrets on an open link (section 2.1).',
  spans: 'Passes the spans and the baggage of a tracer on to jobs: `traced` in `cast` (section 4.4).',
  releases:
    'Says, or asks for, the release of jobs: `release` in `session-accepted`, `jobs-changed` and `cast`, and `runs-on`.',
  'child-casts': 'Says, or reads, which casts a job has asked for: `isChild` in `cast`.',
  'kept-files': 'Keeps files of a job until its `kill`, or sends that when its parent ends (section 4.1).',
  'start-defaults':
    'Says, or reads, whether a node has the defaults of `Cluster.start`: `defaults` in `session-accepted`.',
  'large-casts': 'Reads a `cast` above `message` also if it has added fields (section 3).',
  'late-work': 'Says, or reads, whether work goes on after the replies of a session: `late-work`.',
  attachments:
    'Reads values with a Uint8Array, a blob or a stream, and carries the bytes of streams (sections 4.10 and 5).',
  'over-shards': 'Says, or reads, which casts belong to a request over several shards: `overShards` in `cast`.',
};

export type Capability = keyof typeof capabilities;

/** The facts about its build that a peer announces during the handshake. */
export interface Build {
  /** Empty: it has announced none, or an invalid one. */
  readonly version: string;
  /** Capability names, including ones that this build does not know. */
  readonly capabilities: readonly string[];
}

export const ownBuild: Build = { version, capabilities: Object.keys(capabilities) };
