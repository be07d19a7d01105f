import { badOptions, shown } from '@muster/base';

/** The moments of a job at which a fault can come. */
export const steps = {
  'before-cast': 'Before the first job arrives at its node',
  'between-casts': 'When a job has arrived at one node, but not yet at the next',
  'after-init': 'When a stream is ready, but not started',
  'after-start': 'When a job has started',
  'mid-stream': 'After the first rows of a stream',
  'before-last-ack': 'When a job has finished, but the service does not know it yet',
  'during-kill': 'When the client has left, and the kill of its job is under way',
} as const;

export const faults = {
  kill: 'the service is killed',
  'cut-off': 'the service and its guardian are cut off until their lease has expired',
  'kill-both': 'the service and its guardian are killed',
  'kill-node': 'its node is killed',
  'client-leaves': 'the client leaves',
  sigterm: 'the service gets SIGTERM',
  reload: 'the nodes reload their jobs',
  'rolling-restart': 'the nodes restart one after the other',
  'remove-node': 'its node leaves the cluster for a while',
  'add-node': 'another node joins',
} as const;

/** The trials that have no step. */
export const plainTrials = {
  'no-fault': 'The load runs without a fault.',
  leaks: 'The load runs again and again without a fault.',
  'local-nodes': 'The service is killed while it has the real nodes of Cluster.local.',
} as const;

export type PlainTrial = keyof typeof plainTrials;
export type Step = keyof typeof steps;
export type Fault = keyof typeof faults;

/** One fault at one step. Without `job`, it meets the first job that gets there, or the longest if it has to be running. */
export interface Trial {
  readonly step: Step;
  readonly fault: Fault;
  readonly job?: string | undefined;
}

export function nameOf({ step, fault, job }: Trial): string {
  return `${step}/${fault}${job === undefined ? '' : `@${job}`}`;
}

/** Reads `STEP/FAULT@JOB`, or some of its parts. @throws ClusterError `bad_options` */
export function patternOf(name: string): Partial<Trial> {
  const [words = '', job] = name.split(/@(.+)/s);
  const parts = (words === '' && job ? [] : words.split('/')).map((word) => {
    if (Object.hasOwn(steps, word)) return ['step', word];
    if (Object.hasOwn(faults, word)) return ['fault', word];
    const known = `Steps: ${Object.keys(steps).join(', ')}. Faults: ${Object.keys(faults).join(', ')}. Other trials: ${Object.keys(plainTrials).join(', ')}.`;
    throw badOptions(`${shown(word)} is neither a step nor a fault. ${known}`);
  });
  return { ...Object.fromEntries(parts), job } as Partial<Trial>;
}

export function matches(
  trial: Trial,
  { step = trial.step, fault = trial.fault, job = trial.job }: Partial<Trial>,
): boolean {
  return step === trial.step && fault === trial.fault && job === trial.job;
}

/** The trials of a whole sweep. `jobs`: those of the load, the longest first. `queued`: those that it adds to queues. */
export function wholePlan(jobs: readonly string[], queued: readonly string[]): Trial[] {
  const started = (fault: Fault, job?: string): Trial => ({ step: 'after-start', fault, job });
  return [
    ...jobs.flatMap((job): Trial[] => [
      started('client-leaves', job),
      { step: 'before-last-ack', fault: 'kill-node', job },
    ]),
    ...queued.map((job): Trial => ({ step: 'before-last-ack', fault: 'kill-node', job })),
    ...jobs.slice(1).map((job) => started('kill', job)),
    ...(['reload', 'rolling-restart', 'sigterm'] as const).map((fault) => started(fault)),
    // In this order `kill` meets a service that has just started, whose guardian has had the least time.
    ...(Object.keys(steps) as Step[]).flatMap((step) =>
      (['kill', 'cut-off', 'kill-both'] as const).map((fault) => ({ step, fault })),
    ),
    started('remove-node'),
    started('add-node'),
  ];
}

/** The trials that a pattern names. Any fault may be asked for at any step. */
export function planOf(
  { job, ...wanted }: Partial<Trial>,
  jobs: readonly string[],
  queued: readonly string[],
): Trial[] {
  const { step, fault } = wanted;
  if (step && fault) return [{ step, fault, job }];
  if (job !== undefined && queued.includes(job))
    return wholePlan([], [job]).filter((trial) => matches(trial, { ...wanted, job }));
  return (job === undefined ? wholePlan(jobs, queued) : wholePlan([job], [])).flatMap((trial) =>
    matches(trial, wanted) ? [{ ...trial, job: job ?? trial.job }] : [],
  );
}
