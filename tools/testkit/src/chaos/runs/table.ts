// The table of chaos scenarios for `muster-chaos`. Each entry names its faults, and the time in which jobs must end.
// The entries cover, roughly in order: the coordinator, its guardian, nodes, workloads (from the `*-rows.ts` files),
// links, and the limits of a machine.
import { constants } from '@muster/rexi';
import { bankRows } from './bank-rows.ts';
import { batchRows } from './batch-rows.ts';
import { queueRows } from './queue-rows.ts';
import { weekRows } from './week-rows.ts';
import { nestedRows } from './nested-rows.ts';
import type { Scenario, Skipped } from './scenario.ts';

/** Shortened protocol times, so that leases expire during a run. Their proportions are those of the defaults. */
export const times = { lease: 1_500, heartbeat: 300, vouch: 2_000, connect: 1_000 } as const;

const { lease, kill, heartbeat, vouch, connect, closedGrace } = constants(times);

/** The promised limits. */
const guardianFences = 1_000;
const reaperKills = 1_000;
const bothLinksClosed = closedGrace + kill;
const leaseRunsOut = lease + kill;
/**
 * When a coordinator reports a silent node as lost, and the error codes for its callers. This also applies to a killed node,
 * because its proxy keeps listening. A request then waits for the node to return, as long as for a connection.
 */
const surelyDown = 1.1 * lease + kill + 2 * heartbeat + connect;
const guardianIsBack = 2_000;
const vouchedFor = vouch + 2 * heartbeat + kill;

const lost = ['down', 'lease_lost', 'unreachable', 'unavailable'] as const;
const both = ['coordinator', 'guardian'] as const;

/** All faults with their expected results. The scenarios are data, so that they can be printed, chosen by seed and replayed. */
export const scenarios: readonly Scenario[] = [
  {
    name: 'coordinator-killed',
    says: 'the coordinator is killed; its guardian fences',
    steps: [{ do: 'kill', whom: ['coordinator'] }],
    expect: { dead: 'all', within: guardianFences },
  },
  {
    name: 'coordinator-exits',
    says: 'the coordinator casts and calls process.exit in the same turn',
    steps: [{ do: 'exit' }],
    expect: { dead: 'all', within: guardianFences },
  },
  {
    name: 'coordinator-closes',
    says: 'the coordinator closes while everything runs',
    steps: [{ do: 'close' }],
    expect: { dead: 'all', within: guardianFences, codes: ['closed'], told: 1_000 },
  },
  {
    name: 'requests-aborted',
    says: 'all requests are aborted; their jobs do not listen',
    steps: [{ do: 'abort' }],
    expect: { dead: 'all', within: 1_000, codes: ['cancelled'], told: 1_000 },
  },
  {
    name: 'coordinator-and-guardian-killed',
    says: 'both are killed at once; the nodes see both links closed',
    steps: [{ do: 'kill', whom: ['coordinator', 'guardian'] }],
    expect: { dead: 'all', within: bothLinksClosed },
  },
  {
    name: 'coordinator-machine-lost',
    says: 'both are killed behind silent links; the lease expires',
    steps: [
      { do: 'link', fault: { kind: 'hold' }, from: both, to: 'all' },
      { do: 'kill', whom: ['coordinator', 'guardian'] },
    ],
    expect: { dead: 'all', within: leaseRunsOut },
  },
  {
    name: 'coordinator-killed-as-it-casts',
    says: 'the fence overtakes a cast; the cast is refused',
    steps: [
      { do: 'link', fault: { kind: 'hold', direction: 'up' }, from: ['coordinator'], to: 'all' },
      { do: 'cast', job: 'spin' },
      { do: 'wait', ms: [5, 100] },
      { do: 'kill', whom: ['coordinator'] },
      { do: 'wait', ms: 300 },
      { do: 'heal' },
    ],
    expect: { dead: 'all', within: guardianFences },
  },
  {
    name: 'coordinator-stopped-briefly',
    says: 'the coordinator is stopped for less time than its guardian covers; nothing is killed',
    steps: [
      { do: 'stop', whom: ['coordinator'] },
      { do: 'wait', ms: [500, vouch - 800] },
      { do: 'continue', whom: ['coordinator'] },
    ],
    expect: { dead: 'nobody', within: 0 },
  },
  {
    name: 'coordinator-hangs',
    says: 'the coordinator is stopped for longer; it is fenced, and continues under a new incarnation',
    steps: [
      { do: 'stop', whom: ['coordinator'] },
      { do: 'wait', ms: vouchedFor + 200 },
      { do: 'continue', whom: ['coordinator'] },
    ],
    expect: {
      dead: 'all',
      within: vouchedFor,
      codes: ['fenced', 'lease_lost'],
      told: vouchedFor + 2_500,
      renewed: true,
    },
  },
  {
    name: 'coordinator-and-guardian-stopped',
    says: 'both are stopped for longer than the lease, as on a paused machine',
    steps: [
      { do: 'stop', whom: ['coordinator', 'guardian'] },
      { do: 'wait', ms: leaseRunsOut + 300 },
      { do: 'continue', whom: ['coordinator', 'guardian'] },
    ],
    expect: { dead: 'all', within: leaseRunsOut, codes: [...lost, 'fenced'], told: leaseRunsOut + 3_000 },
  },
  {
    name: 'guardian-killed',
    says: 'the guardian is killed; another one replaces it, and the jobs continue',
    steps: [{ do: 'kill', whom: ['guardian'] }],
    expect: { dead: 'nobody', within: 0, guardian: guardianIsBack },
  },
  {
    name: 'guardian-then-coordinator-killed',
    says: 'the guardian is killed, then its coordinator before the next guardian is ready',
    steps: [
      { do: 'kill', whom: ['guardian'] },
      { do: 'wait', ms: [0, 150] },
      { do: 'kill', whom: ['coordinator'] },
    ],
    expect: { dead: 'all', within: bothLinksClosed },
  },
  {
    name: 'guardian-cut-off',
    says: 'the guardian cannot reach a node when the coordinator is killed; the lease expires there',
    steps: [
      { do: 'link', fault: { kind: 'hold' }, from: ['guardian'], to: 'one' },
      { do: 'kill', whom: ['coordinator'] },
    ],
    expect: { dead: 'all', within: leaseRunsOut },
  },
  {
    name: 'guardian-stopped',
    says: 'the guardian is stopped until it is replaced, while jobs are cast',
    steps: [
      { do: 'stop', whom: ['guardian'] },
      { do: 'cast', job: 'tick' },
      { do: 'wait', ms: connect + 1_000 },
    ],
    // With so few registered counters, a cast must wait for the guardian.
    constants: { block: 2 },
    expect: { dead: 'nobody', within: 0, guardian: connect + guardianIsBack },
  },
  {
    name: 'agent-killed',
    says: 'the agent of a node is killed; its reaper ends its jobs',
    steps: [{ do: 'kill', whom: ['agent'] }],
    expect: { dead: 'node', within: reaperKills, codes: [...lost], told: surelyDown },
  },
  {
    name: 'agent-and-reaper-killed',
    says: 'agent and reaper are killed at once; the watchdogs of the executors end them',
    steps: [{ do: 'kill', whom: ['agent', 'reaper'] }],
    expect: { dead: 'node', within: reaperKills, codes: [...lost], told: surelyDown },
  },
  {
    name: 'agent-stopped',
    says: 'the agent is stopped for longer than the lease; its reaper ends its jobs',
    steps: [
      { do: 'stop', whom: ['agent'] },
      { do: 'wait', ms: leaseRunsOut + 200 },
      { do: 'continue', whom: ['agent'] },
    ],
    expect: { dead: 'node', within: leaseRunsOut, codes: [...lost, 'executor_lost'], told: surelyDown },
  },
  {
    name: 'agent-restarted',
    says: 'a node is killed and restarted with the same address',
    steps: [{ do: 'kill', whom: ['agent'] }, { do: 'restart' }],
    expect: { dead: 'node', within: reaperKills, codes: [...lost], told: 1_000 },
  },
  {
    name: 'node-drained',
    says: 'a busy node drains: calls go elsewhere, and jobs that take too long are ended',
    constants: { drain: 1_000 },
    steps: [{ do: 'calls', every: 100 }, { do: 'wait', ms: 200 }, { do: 'drain' }, { do: 'wait', ms: 1_000 }],
    expect: { dead: 'node', within: 1_000 + reaperKills, codes: ['maintenance'], told: 2_000, calls: [] },
  },
  {
    name: 'jobs-reloaded',
    says: 'a node reloads its jobs while others run; running jobs continue, and no call fails',
    steps: [{ do: 'calls', every: 50 }, { do: 'reload' }, { do: 'wait', ms: 300 }],
    expect: { dead: 'nobody', within: 0, calls: [] },
  },
  {
    name: 'actor-node-killed',
    says: 'the node of an actor is killed in the middle of a message; the actor restarts on another node',
    load: ['tick', 'dwell'],
    steps: [{ do: 'kill', whom: ['agent'] }],
    expect: { dead: 'node', within: reaperKills, codes: [...lost], told: surelyDown, moved: surelyDown + 1_000 },
  },
  ...batchRows,
  ...bankRows,
  ...queueRows,
  ...weekRows,
  ...nestedRows({ guardianFences, reaperKills, surelyDown, lost }),
  {
    name: 'overloaded',
    says: 'ten times more calls arrive than can be answered; the excess is refused at once, and other requests are not affected',
    load: ['tick'],
    args: ['--lane', 'default=2,20'],
    steps: [
      { do: 'calls', every: 1 },
      { do: 'wait', ms: 1_500 },
    ],
    expect: { dead: 'nobody', within: 0, calls: ['overloaded'], again: 2_000 },
  },
  {
    name: 'other-version',
    says: 'a coordinator with another protocol version connects; it is refused with both versions, and nothing else is affected',
    load: ['tick'],
    steps: [{ do: 'old-peer' }],
    expect: { dead: 'nobody', within: 0 },
  },
  {
    name: 'object-server-killed',
    says: 'the object server is killed while jobs put and get; they get an error, and never wrong bytes',
    load: ['hoard'],
    objects: true,
    steps: [{ do: 'kill', whom: ['objects'] }],
    expect: { dead: 'all', within: 1_000, codes: ['job_failed'], heard: 'job_failed', told: 1_000 },
  },
  {
    name: 'executors-killed',
    says: 'all executors of a node are killed; their requests fail, and the node continues',
    steps: [{ do: 'kill', whom: ['executors'] }],
    expect: { dead: 'all', within: reaperKills, codes: ['executor_lost'], told: 1_000 },
  },
  {
    name: 'node-machine-lost',
    says: 'a node is killed behind silent links',
    steps: [
      { do: 'link', fault: { kind: 'hold' }, from: both, to: 'one' },
      { do: 'kill', whom: ['agent', 'reaper'] },
    ],
    expect: { dead: 'node', within: reaperKills, codes: [...lost], told: surelyDown },
  },
  {
    name: 'link-partitioned',
    says: 'a node is isolated for longer than the lease',
    steps: [
      { do: 'link', fault: { kind: 'hold' }, from: both, to: 'one' },
      { do: 'wait', ms: surelyDown },
      { do: 'heal' },
    ],
    expect: { dead: 'all', within: surelyDown, codes: [...lost], told: surelyDown },
  },
  {
    name: 'link-partitioned-briefly',
    says: 'a node is isolated for less than the lease; nothing is killed',
    steps: [
      { do: 'link', fault: { kind: 'hold' }, from: both, to: 'one' },
      { do: 'wait', ms: [100, 700] },
      { do: 'heal' },
    ],
    expect: { dead: 'nobody', within: 0 },
  },
  {
    name: 'link-silent-towards-the-node',
    says: 'everything from the coordinator and its guardian is lost; the other direction works',
    steps: [{ do: 'link', fault: { kind: 'black-hole', direction: 'up' }, from: both, to: 'one' }],
    expect: { dead: 'all', within: surelyDown, codes: [...lost], told: surelyDown },
  },
  {
    name: 'link-silent-from-the-node',
    says: 'everything from the node is lost; the other direction works',
    steps: [{ do: 'link', fault: { kind: 'black-hole', direction: 'down' }, from: both, to: 'one' }],
    expect: { dead: 'all', within: surelyDown, codes: [...lost], told: surelyDown },
  },
  {
    name: 'link-half-open',
    says: 'only the node learns that the link is over; the session continues over another link',
    steps: [{ do: 'link', fault: { kind: 'half-open', told: 'far' }, from: ['coordinator'], to: 'one' }],
    expect: { dead: 'nobody', within: 0 },
  },
  {
    name: 'link-reset',
    says: 'the link is reset in the middle of a message; the session continues over another link',
    load: ['spin', 'fork', 'tick', 'flood'],
    steps: [{ do: 'link', fault: 'reset', from: ['coordinator'], to: 'one' }],
    expect: { dead: 'nobody', within: 0 },
  },
  {
    name: 'link-timeout',
    says: 'the link drops everything, and is then reset; the session continues over another link',
    steps: [{ do: 'link', fault: 'timeout', from: ['coordinator'], to: 'one' }],
    expect: { dead: 'nobody', within: 0 },
  },
  {
    name: 'link-corrupts',
    says: 'one bit from the coordinator is flipped; the node rejects the message, or nothing is affected',
    load: ['spin', 'fork', 'tick', 'flood'],
    steps: [
      { do: 'link', fault: { kind: 'corrupt', after: 20, direction: 'up' }, from: ['coordinator'], to: 'one' },
      { do: 'wait', ms: 700 },
    ],
    expect: { dead: 'any', within: surelyDown, codes: [...lost, 'protocol_error'] },
  },
  {
    name: 'link-replays',
    says: 'bytes are sent a second time; no row is delivered twice',
    load: ['spin', 'fork', 'tick', 'flood'],
    steps: [
      {
        do: 'link',
        fault: { kind: 'replay', bytes: 100_000, after: 200, direction: 'down' },
        from: ['coordinator'],
        to: 'one',
      },
      { do: 'wait', ms: 700 },
    ],
    expect: { dead: 'any', within: surelyDown, codes: [...lost, 'protocol_error'] },
  },
  {
    name: 'link-slow',
    says: 'all data is delayed by varying times; nothing is lost',
    steps: [{ do: 'link', fault: 'latency', from: both, to: 'all' }, { do: 'wait', ms: 800 }, { do: 'heal' }],
    expect: { dead: 'nobody', within: 0 },
  },
  {
    name: 'link-sliced',
    says: 'all data arrives in pieces of a few bytes; nothing is lost',
    steps: [{ do: 'link', fault: 'slice', from: both, to: 'all' }, { do: 'wait', ms: 800 }, { do: 'heal' }],
    expect: { dead: 'nobody', within: 0 },
  },
  {
    name: 'link-narrow',
    says: 'many rows use up a small bandwidth; control messages overtake them, and no node is suspected for long',
    load: ['spin', 'fork', 'flood'],
    steps: [
      { do: 'link', fault: { kind: 'bandwidth', rate: 500_000 }, from: both, to: 'all' },
      { do: 'wait', ms: 1_000 },
      { do: 'kill', whom: ['coordinator'] },
    ],
    expect: { dead: 'all', within: guardianFences },
  },
  {
    name: 'files-exhausted',
    says: 'the agent runs out of file descriptors; it recovers when it has some again',
    needs: 'prlimit',
    steps: [{ do: 'files', more: 1 }, { do: 'cast', job: 'spin' }, { do: 'wait', ms: 500 }, { do: 'files' }],
    expect: {
      dead: 'any',
      within: 5_000,
      codes: ['overloaded', 'unavailable', 'executor_lost', 'incomplete', ...lost],
    },
  },
  {
    name: 'disk-full',
    says: 'the disk of a node is full; running jobs are not affected, and the node recovers when there is room',
    needs: 'mount',
    disk: 1 << 20,
    // An executor starts in its own directory, so the writing one must exist before the disk is full.
    args: ['--spares', '2'],
    steps: [
      { do: 'wait', ms: [1_500, 2_500] },
      { do: 'fill' },
      { do: 'cast', job: 'write' },
      { do: 'wait', ms: [300, 1_000] },
      { do: 'room' },
    ],
    expect: { dead: 'any', within: 5_000, codes: ['job_failed'], heard: 'job_failed' },
  },
  {
    name: 'kernel-drops-towards-the-node',
    says: 'the kernel drops everything to a node, like a firewall; the other direction works',
    needs: 'namespaces',
    steps: [{ do: 'drop', way: 'to', to: 'one' }],
    expect: { dead: 'all', within: surelyDown, codes: [...lost], told: surelyDown },
  },
  {
    name: 'kernel-drops-from-the-node',
    says: 'the kernel drops everything from a node; the other direction works',
    needs: 'namespaces',
    steps: [{ do: 'drop', way: 'from', to: 'one' }],
    expect: { dead: 'all', within: surelyDown, codes: [...lost], told: surelyDown },
  },
  {
    name: 'kernel-drops-briefly',
    says: 'the kernel drops both directions for less than the lease; TCP sends the data again, and nothing is killed',
    needs: 'namespaces',
    steps: [{ do: 'drop', way: 'both', to: 'one' }, { do: 'wait', ms: [100, 400] }, { do: 'heal' }],
    expect: { dead: 'nobody', within: 0 },
  },
  {
    name: 'coordinator-machine-unplugged',
    says: "the coordinator's machine is disconnected and lost; the lease expires",
    needs: 'namespaces',
    steps: [
      { do: 'drop', way: 'both', to: 'all' },
      { do: 'kill', whom: ['coordinator', 'guardian'] },
    ],
    expect: { dead: 'all', within: leaseRunsOut },
  },
  {
    name: 'coordinator-machine-frozen',
    says: 'coordinator and guardian are frozen together for longer than the lease',
    needs: 'freezer',
    steps: [
      { do: 'freeze', machine: 'coordinator' },
      { do: 'wait', ms: leaseRunsOut + 300 },
      { do: 'thaw', machine: 'coordinator' },
    ],
    expect: { dead: 'all', within: leaseRunsOut, codes: [...lost, 'fenced'], told: leaseRunsOut + 3_000 },
  },
  {
    name: 'node-machine-frozen',
    says: 'a node is frozen with all its jobs for longer than the lease; when it continues, it checks the lease first',
    needs: 'freezer',
    steps: [
      { do: 'freeze', machine: 'node' },
      { do: 'wait', ms: surelyDown },
      { do: 'thaw', machine: 'node' },
    ],
    expect: { dead: 'node', within: surelyDown + 1_000, codes: [...lost, 'executor_lost'], told: surelyDown },
  },
  {
    name: 'memory-exhausted',
    says: 'a job uses all memory of its node, and the kernel kills it; its request fails, and the node recovers',
    needs: 'memory',
    load: ['tick'],
    steps: [
      { do: 'squeeze', what: 'memory', more: 100 << 20 },
      { do: 'cast', job: 'eat' },
      { do: 'await', job: 'eat' },
      { do: 'squeeze', what: 'memory' },
    ],
    expect: { dead: 'any', within: 5_000, codes: ['executor_lost', ...lost], heard: 'executor_lost' },
  },
  {
    name: 'processes-exhausted',
    says: 'a job starts processes until the node has reached its limit; they end with the job, and the node recovers',
    needs: 'pids',
    steps: [
      { do: 'cast', job: 'breed' },
      { do: 'wait', ms: 400 },
      { do: 'squeeze', what: 'pids', more: 20 },
      { do: 'await', job: 'breed' },
      { do: 'squeeze', what: 'pids' },
    ],
    expect: {
      dead: 'any',
      within: 5_000,
      codes: ['job_failed', 'executor_lost', 'overloaded', ...lost],
      heard: 'job_failed',
    },
  },
  {
    name: 'wall-clock-jumps',
    says: 'all wall clocks jump two hours forwards and back; nothing is killed, because no timeout depends on them',
    needs: 'faketime',
    steps: [
      { do: 'clock', by: 7_200 },
      { do: 'wait', ms: leaseRunsOut },
      { do: 'clock', by: -7_200 },
      { do: 'wait', ms: leaseRunsOut },
      { do: 'clock', by: 0 },
    ],
    expect: { dead: 'nobody', within: 0 },
  },
];

/** Faults without a scenario, because something else tests them better. */
export const skipped: readonly Skipped[] = [
  {
    name: 'clocks that drift',
    why: 'all processes of a machine share one clock; in the simulation, clocks differ by up to 1 %',
  },
  { name: 'a death at each step of the protocol', why: 'tested in test/faults/coordinator-failpoints.e2e.ts' },
  {
    name: 'misbehaving jobs and poisoned arguments',
    why: 'tested one by one in test/faults/misbehaving-jobs.e2e.ts',
  },
  { name: 'crash loops under supervisors', why: "tested under virtual time in the supervisor's tests" },
  { name: 'readers that stop reading', why: 'their cost is measured in test/behaviour/memory.e2e.ts' },
  { name: 'connectors whose disk is full, or whose writer dies', why: "tested in the file connector's tests" },
];
