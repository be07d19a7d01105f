// Plans the trials of a chaos sweep: which fault comes at which step of which job. It also parses the names of trials.
import { badOptions, shown } from '@muster/base';
import { Random } from '../../simulation/random.ts';

/** The moments of a job at which a fault can come. */
const steps = {
  'before-cast': 'Before the first job arrives at its node',
  'between-casts': 'When a job has arrived at one node, but not yet at the next',
  'after-init': 'When a stream is ready, but not started',
  'after-start': 'When a job has started',
  'mid-job': 'While a job runs',
  'mid-stream': 'After the first rows of a stream',
  'before-last-ack': 'When a job has finished, but the service does not know it yet',
  'during-kill': 'When the client has left, and the kill of its job is under way',
} as const;

const faults = {
  kill: 'the service is killed',
  'cut-off': 'the service and its guardian are cut off until their lease has expired',
  'kill-both': 'the service and its guardian are killed',
  'kill-node': 'its node is killed',
  'kill-job': 'its process is killed',
  'client-leaves': 'the client leaves',
  sigterm: 'the service gets SIGTERM',
  reload: 'the nodes reload their jobs',
  'rolling-restart': 'the nodes restart one after the other',
  'remove-node': 'its node leaves the cluster for a while',
  'add-node': 'another node joins',
} as const;

/**
 * The descriptions of these faults for a node inside the service. With two copies, they hit the one that runs the job.
 */
const insideFaults: Readonly<Record<string, string>> = {
  'cut-off': 'the service is cut off from its database',
  'kill-both': 'all copies of the service are killed',
  'kill-node': 'the service is killed with its node and the job',
  'rolling-restart': 'the copies of the service restart one after the other',
};

/** The trials that have no step. */
export const plainTrials = {
  'no-fault': 'The load runs without a fault.',
  leaks: 'The load runs again and again without a fault.',
  'local-nodes': 'The service is killed while it has its real nodes. This looks only for leftovers.',
} as const;

export type PlainTrial = keyof typeof plainTrials;
export type Step = keyof typeof steps;

/** Routine operations, which should make no request fail. */
export const orderly: readonly string[] = ['sigterm', 'reload', 'rolling-restart', 'remove-node', 'add-node'];

/** These faults end a job at once, so it can be halted at their exact moment. */
export const crashes: readonly string[] = ['kill-node', 'kill-job'];

/** These faults end the service at once. */
export const kills: readonly string[] = ['kill', 'kill-both'];

/** One fault at one step. Without `job`, it meets the first job that gets there, or the longest if it has to be running. */
export interface Trial {
  readonly step: Step;
  /** A key of `faults`, or of the user's own. */
  readonly fault: string;
  readonly job?: string | undefined;
  /** For `mid-job`: the time since the start of the job, or else of the load's first job. */
  readonly ms?: number | undefined;
}

/** The behaviour of the load without a fault. Times are in ms. */
export interface Workload {
  /** The jobs that the service casts, the longest first, and those that queues start. */
  readonly jobs: readonly string[];
  readonly queued: readonly string[];
  /** The longest run of each, in the load where that was shortest. */
  readonly lengths: ReadonlyMap<string, number>;
  /** From the start of the first of `jobs` to the end of the last. */
  readonly span: number;
}

/** The inputs of a plan. `own`: the user's faults. `crash`: the fault after which the service repeats a job. */
export interface Scope extends Workload {
  readonly own: readonly string[];
  readonly crash: 'kill-node' | 'kill-job';
  readonly seed: string;
}

export function nameOf({ step, fault, job, ms }: Trial): string {
  return `${step}${ms === undefined ? '' : `:${ms}ms`}/${fault}${job === undefined ? '' : `@${job}`}`;
}

export function sentenceOf({ step, fault }: Trial, isInside: boolean): string {
  if (isInside && Object.hasOwn(insideFaults, fault)) return `${steps[step]}, ${insideFaults[fault]}.`;
  return `${steps[step]}, ${isTaken(fault) ? faults[fault as keyof typeof faults] : `your fault ${fault} comes`}.`;
}

export function isTaken(name: string): boolean {
  return [steps, faults, plainTrials].some((table) => Object.hasOwn(table, name));
}

/** Reads `STEP/FAULT@JOB`, or some of its parts. @throws ClusterError `bad_options` */
export function patternOf(name: string, own: readonly string[]): Partial<Trial> {
  const [words = '', job] = name.split(/@(.+)/s);
  const all = [...Object.keys(faults), ...own];
  const parts = (words === '' && job ? [] : words.split('/')).map((word) => {
    const [, ms] = /^mid-job:(\d+)ms$/.exec(word) ?? [];
    if (ms !== undefined) return { step: 'mid-job', ms: Number(ms) };
    if (Object.hasOwn(steps, word)) return { step: word };
    if (all.includes(word)) return { fault: word };
    const known = `Steps: ${Object.keys(steps).join(', ')}. Faults: ${all.join(', ')}. Other trials: ${Object.keys(plainTrials).join(', ')}.`;
    throw badOptions(`${shown(word)} is neither a step nor a fault. ${known}`);
  });
  return Object.assign({ job }, ...parts) as Partial<Trial>;
}

/** Whether each run of a load has the step of this trial. The other steps need a stream, several nodes, a signal or a direct call. */
export function isReachable({ step, job }: Trial, { jobs }: Workload): boolean {
  if (step === 'before-cast' || step === 'before-last-ack') return job !== undefined || jobs.length > 0;
  return step === 'after-start' || step === 'mid-job';
}

export function matches(trial: Trial, pattern: Partial<Trial>): boolean {
  return (['step', 'fault', 'job', 'ms'] as const).every((part) => (pattern[part] ?? trial[part]) === trial[part]);
}

/** Evenly spread moments. They meet each third of a job that takes over twice `grain`, and each second of one that takes up to 20 s. */
function momentsOf(length: number, grain: number, random: Random): number[] {
  const count = Math.min(25, Math.max(Math.ceil(length / 800), Math.min(3, Math.ceil(length / grain))));
  const offset = random.next();
  return length < Math.min(20, grain)
    ? []
    : Array.from({ length: count }, (_, at) => Math.floor(((at + offset) * length) / count));
}

/** A moment within 10 ms of each end of a job, where it often marks its work as taken or done. */
function edgesOf(length: number, random: Random): number[] {
  const edge = 4 + Math.floor(random.next() * 7);
  return length > edge ? [edge, Math.floor(length - edge)] : [];
}

/** The trials at `mid-job`. `chosen` replaces the default faults. */
function timedPlan({ jobs, queued, lengths, span, own, crash, seed }: Scope, chosen?: readonly string[]): Trial[] {
  const spread = (job: string | undefined, length: number, usual: readonly string[]): Trial[] =>
    (chosen ?? [...usual, ...own]).flatMap((fault) => {
      const random = new Random(`${seed}/${fault}@${job}`);
      const isCrash = crashes.includes(fault);
      const moments = momentsOf(length, isCrash ? 5 : 100, random);
      for (const edge of isCrash ? edgesOf(length, random) : [])
        if (moments.every((ms) => Math.abs(ms - edge) > 2)) moments.push(edge);
      return moments.sort((a, b) => a - b).map((ms) => ({ step: 'mid-job', fault, job, ms }));
    });
  const lengthOf = (job: string): number => lengths.get(job) ?? 0;
  // A load that repeats its jobs, or works between them, has moments that belong to no first run of a job.
  const rest = jobs.reduce((ms, job) => ms - lengthOf(job), span);
  return [
    ...jobs.flatMap((job) => spread(job, lengthOf(job), ['kill', crash])),
    ...queued.flatMap((job) => spread(job, lengthOf(job), ['kill-node'])),
    ...(rest > 500 ? spread(undefined, span, ['kill']) : []),
  ];
}

function wholePlan(scope: Scope): Trial[] {
  const { jobs, queued, own } = scope;
  const started = (fault: string, job?: string): Trial => ({ step: 'after-start', fault, job });
  const finished = (fault: string, job: string): Trial => ({ step: 'before-last-ack', fault, job });
  const untimed = (Object.keys(steps) as Step[]).filter((step) => step !== 'mid-job');
  return [
    ...jobs.flatMap((job) => [started('client-leaves', job), finished('kill-node', job)]),
    ...queued.map((job) => finished('kill-node', job)),
    ...jobs.slice(1).map((job) => started('kill', job)),
    ...(jobs.length > 1 ? jobs.map((job) => finished('kill', job)) : []),
    ...timedPlan(scope),
    ...['reload', 'rolling-restart', 'sigterm'].map((fault) => started(fault)),
    // In this order `kill` meets a service that has just started, whose guardian has had the least time.
    ...untimed.flatMap((step) => ['kill', 'cut-off', ...own, 'kill-both'].map((fault) => ({ step, fault }))),
    started('remove-node'),
    started('add-node'),
  ];
}

/** The trials that a pattern names; all for an empty one. Any fault may be asked for at any step. */
export function planOf(pattern: Partial<Trial>, scope: Scope): Trial[] {
  const { step, fault, job, ms } = pattern;
  const fits = (trial: Trial): boolean => matches(trial, pattern);
  if (step === 'mid-job' && fault && ms === undefined) return timedPlan(scope, [fault]).filter(fits);
  if (step && fault) return [{ step, fault, job, ms }];
  if (job === undefined || (scope.queued.includes(job) && !scope.jobs.includes(job)))
    return wholePlan(scope).filter(fits);
  return wholePlan({ ...scope, jobs: [job], queued: [], span: 0 })
    .map((trial) => ({ ...trial, job }))
    .filter(fits);
}
