/** Removes a workflow run: takes its lock, runs the `discard` job of each snapshot, and deletes its records. */
import { onAbort, type Clock } from '@muster/base';
import { EngineError } from '../errors.ts';
import type { RunRequest } from './attempt.ts';
import type { EngineCluster } from './job-calls.ts';
import { JobCalls } from './job-calls.ts';
import { OwnerClient } from './owner-client.ts';
import type { WaitOptions } from './ownership.ts';
import { Ownership } from './ownership.ts';
import type { Resources, Snapshot } from './records.ts';
import { argsFor } from './records.ts';
import { describe } from './describe.ts';

export interface Removal extends WaitOptions {
  readonly cluster: EngineCluster;
  readonly run: string;
  readonly clock: Clock;
  readonly secrets: RunRequest['secrets'];
  /** The resources that this process has registered. They override those of the last execution. */
  readonly registered: Resources;
}

/** Can be repeated after any failure. @throws EngineError `busy`, `bad_options`, `failed`, `cancelled` */
export async function remove(removal: Removal): Promise<void> {
  const { cluster, run, clock, secrets, registered, onWait } = removal;
  const client = new OwnerClient(cluster, run, clock);
  const cancel = new AbortController();
  const { signal } = cancel;
  const stop = (): void =>
    cancel.abort(new EngineError('cancelled', { todo: 'Remove it again to finish its removal.' }));
  const { owner, taken } = await Ownership.take({
    ...{ cluster, run, clock, signal: removal.signal, onWait },
    onCommand: ({ is }) => void (is === 'cancel' && stop()),
    onLoss: (error) => cancel.abort(error),
  });
  const forget = removal.signal && onAbort(removal.signal, stop);
  try {
    const kept = (await client.records('snapshots')) as {
      readonly snapshots: readonly Snapshot[];
      readonly resources: Resources;
    };
    const resources = new Map([...kept.resources, ...registered]);
    const discards = kept.snapshots.flatMap(({ resource, ...snapshot }) => {
      const options = resources.get(resource);
      return options?.discard === undefined
        ? []
        : [{ resource, discard: options.discard, args: argsFor(options, snapshot) }];
    });
    const needed = discards.map(
      ({ resource, discard }) => [resource, { snapshot: discard, restore: discard }] as const,
    );
    await describe({
      cluster,
      checkpoints: [],
      resources: new Map(needed),
      facts: { completed: [] },
    });
    // They may be restoring a snapshot, and a new run of this name would not know of them.
    await owner.outlive(taken, signal);
    signal.throwIfAborted();
    if (discards.length > 0) await owner.note([{ is: 'removing' }]);
    const jobs = new JobCalls(cluster, () => undefined);
    for (const [at, { resource, discard, args }] of discards.entries()) {
      await owner.confirm(signal);
      signal.throwIfAborted();
      const attempt = { run, id: taken.id, checkpoint: `${resource}:discard`, fence: owner.fence, attempt: at + 1 };
      const ended = await jobs.run({
        job: discard,
        request: {
          do: 'run',
          attempt,
          args,
          scope: {},
          isDryRun: false,
          before: [],
          dropsValue: true,
          ...(secrets && { secrets }),
        },
        signal,
        onNotice: () => undefined,
      });
      signal.throwIfAborted();
      if (ended.is === 'failed')
        throw new EngineError('failed', {
          detail: `${attempt.checkpoint}: ${ended.message}`,
          todo: 'Correct the cause, and remove the run again.',
        });
    }
    await owner.remove();
  } finally {
    forget?.();
    await owner.close();
  }
}
