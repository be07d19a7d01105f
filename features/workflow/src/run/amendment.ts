/**
 * Decides what `Engine.accept` and `Engine.markDone` record: a new fingerprint for a changed checkpoint, or a
 * checkpoint as completed.
 */
import type { Completed, Known } from '../plan/changes.ts';
import { fingerprintOf } from '../plan/changes.ts';
import type { RunStatus } from '../plan/execution.ts';
import { bad } from '../plan/registration.ts';
import type { Taken } from './live-run.ts';
import type { CompletedStep } from './records.ts';

export interface Amendment {
  /** The checkpoint that becomes completed. */
  readonly step?: Omit<CompletedStep, 'revision'>;
  readonly renewed: readonly Completed[];
  readonly status: RunStatus;
}

/** `completes`: the checkpoint need not be completed yet. @throws EngineError `bad_options` */
export function amendment({ checkpoints, codeOf }: Known, taken: Taken, name: string, completes: boolean): Amendment {
  const { completed, leftovers, tokens } = taken;
  const status = taken.status === 'unknown' ? 'paused' : taken.status;
  const checkpoint = checkpoints.find((each) => each.name === name);
  const fingerprint = checkpoint && fingerprintOf(checkpoint, codeOf(checkpoint.job));
  const before = completed.find((step) => step.name === name)?.fingerprint;
  const acceptedAt = completed.findLast(({ outdates }) => outdates?.includes(name))?.revision;
  if (before !== undefined)
    return {
      renewed: [{ name, fingerprint: fingerprint ? { ...fingerprint, acceptedAt } : { ...before, isRetired: true } }],
      status,
    };
  if (checkpoint === undefined || fingerprint === undefined)
    throw bad(`there is no checkpoint "${name}"; there are ${checkpoints.map((each) => each.name).join(', ')}`);
  if (!completes) throw bad(`"${name}" is not completed, so it has no change to accept`);
  if (leftovers.isAhead)
    throw bad('the run has not finished going back; execute it first, with a pause before that checkpoint');
  const done = new Set(completed.map((step) => step.name));
  const missing = checkpoint.after.find((other) => !done.has(other));
  if (missing !== undefined) throw bad(`"${name}" cannot be marked as done: ${missing} is not completed`);
  const begun = leftovers.begun.find((step) => step.name === name);
  const other = leftovers.begun.find(
    (step) => step !== begun && step.resources.some((each) => checkpoint.resources.includes(each)),
  );
  if (other !== undefined)
    throw bad(`"${name}" cannot be marked as done: its resource has to go back to before ${other.name}`);
  // Without an attempt, nobody knows how its resources were before.
  const resources = begun?.resources ?? [];
  const own = Object.fromEntries(resources.map((each) => [each, (begun?.before ?? tokens)[each]]));
  const { job, args, compensate } = checkpoint;
  const undo = { name, job, args, compensate, resources, before: own, takenWith: begun?.takenWith };
  const isLast = checkpoints.every((each) => each === checkpoint || done.has(each.name));
  return {
    step: {
      name,
      fingerprint,
      tokens: own,
      read: '[]',
      undo: compensate === undefined && resources.length === 0 ? undefined : undo,
    },
    renewed: [],
    status: isLast ? 'completed' : 'paused',
  };
}
