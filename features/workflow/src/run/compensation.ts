/**
 * Undoes what checkpoints have done outside of the document, and takes the snapshots for that. The owner of the run records each action before
 * it begins, so a process that dies here leaves work that the next one finishes.
 */
import { shallowLimits, valueLimits } from '@muster/rexi';
import { storedFields } from '../document/values.ts';
import { EngineError } from '../errors.ts';
import { hashOf } from '../plan/changes.ts';
import type { Checkpoint } from '../plan/registration.ts';
import type { Taken } from './live-run.ts';
import type { Ownership } from './ownership.ts';
import type { Begun, ResourceOptions, Snapshot, Tokens } from './records.ts';
import { argsFor } from './records.ts';

export interface CompensationOptions {
  readonly owner: Pick<Ownership, 'note'>;
  readonly checkpoints: ReadonlyMap<string, Checkpoint>;
  readonly resources: ReadonlyMap<string, ResourceOptions>;
  /** Compensations that the run has recorded, and that no node has. */
  readonly missing: ReadonlySet<string>;
  /** Runs a job, and resolves with its value if that is needed. @throws EngineError `failed`, `cancelled` */
  readonly call: (job: string, checkpoint: string, args: unknown, needsValue?: boolean) => Promise<unknown>;
}

/** Levels of a token: the event around it needs the others. */
const tokenLevels = shallowLimits.depth - 5;

/**
 * Checks the size of snapshot tokens early. The message that completes a checkpoint carries them twice, and failing
 * there would be too late. @throws EngineError `bad_options`
 */
function checkTokens({ before }: { readonly before: Tokens }, resource: string): void {
  const size = { bytes: 0, items: 0, levels: 0 };
  storedFields(before, size, (other) => other);
  const [bytes, items] = [valueLimits.bytes / 2, valueLimits.items / 2];
  if (size.levels <= tokenLevels && size.bytes <= bytes && size.items <= items) return;
  throw new EngineError('bad_options', {
    detail: `the tokens of a checkpoint may have ${bytes} bytes, ${items} items and ${tokenLevels} levels, and with that of "${resource}" they have ${size.bytes}, ${size.items} and ${size.levels}`,
    todo: 'Keep the snapshot elsewhere, and return its name.',
  });
}

export class Compensation {
  readonly #options: CompensationOptions;
  /** Checkpoints that have begun to change something outside of the document, and are not completed. */
  readonly #begun: Map<string, Begun> = new Map();

  constructor(options: CompensationOptions) {
    this.#options = options;
  }

  /** Finds what would stop going back halfway, before anything has changed. @throws EngineError `bad_options` */
  check({ leftovers, completed }: Taken, kept: number): void {
    for (const step of [...leftovers.begun, ...completed.slice(kept).flatMap(({ undo }) => undo ?? [])]) {
      this.#compensationOf(step);
      for (const name of step.resources) this.#resource(name);
    }
  }

  /** Cleans up what earlier executions have left, and undoes all completed checkpoints but the first `kept`. */
  async goBack({ leftovers, completed, tokens, first }: Taken, kept: number): Promise<void> {
    const { owner } = this.#options;
    // Earlier releases took their snapshots after each checkpoint.
    const left = leftovers.begun.map((step) => ({ ...step, before: step.before ?? tokens }));
    for (const step of left) await this.#compensate(step);
    for (let at = completed.length - 1; at >= kept; at -= 1) {
      const { name = '', undo } = completed[at] ?? {};
      const { compensate } = this.#options.checkpoints.get(name) ?? {};
      const step = undo && { ...undo, before: undo.before ?? { ...first, ...completed[at - 1]?.tokens } };
      const late = step ?? (compensate === undefined ? undefined : this.#addedLater(completed[at]));
      // From here on it is not completed, however far its compensation gets.
      await owner.note([{ is: 'undone', name }, ...(late ? [{ is: 'begun', step: late } as const] : [])]);
      if (late === undefined) continue;
      left.push(late);
      await this.#compensate(late);
    }
    const unclaimed = leftovers.resources.filter((name) => Object.hasOwn(tokens, name));
    await this.#restore(
      left,
      unclaimed
        .filter((name) => !left.some(({ resources }) => resources.includes(name)))
        .map((resource) => ({ resource, token: tokens[resource] })),
    );
    if (kept < completed.length || leftovers.isAhead) await owner.note([{ is: 'returned' }]);
  }

  /** A compensation that was registered after the checkpoint had completed. */
  #addedLater(step: Taken['completed'][number] | undefined): (Begun & { readonly before: Tokens }) | undefined {
    const now = this.#options.checkpoints.get(step?.name ?? '');
    if (now === undefined || step?.fingerprint.job !== now.job || step.fingerprint.args !== hashOf(now.args))
      return undefined;
    return { name: now.name, job: now.job, args: now.args, compensate: now.compensate, resources: [], before: {} };
  }

  /** Takes and records the snapshots of a checkpoint's resources, before it changes them. */
  async begin(checkpoint: Checkpoint): Promise<void> {
    const { name, job, args, compensate, resources } = checkpoint;
    if (compensate === undefined && resources.length === 0) return;
    await this.clean(name);
    const { owner, call } = this.#options;
    const takenWith = Object.fromEntries(resources.map((each) => [each, this.#resource(each).args ?? {}]));
    let step = { name, job, args, compensate, resources, before: {}, takenWith };
    for (const [at, each] of resources.entries()) {
      // If this snapshot fails, those before it must still be discarded one day.
      if (at > 0)
        await owner.note([
          { is: 'begun', step: { ...step, resources: [] } },
          { is: 'cleaned', name },
        ]);
      const resource = this.#resource(each);
      const token = await call(resource.snapshot, `${each}:snapshot`, resource.args, true);
      step = { ...step, before: { ...step.before, [each]: token } };
      checkTokens(step, each);
    }
    await owner.note([{ is: 'begun', step }]);
    this.#begun.set(name, step);
  }

  /** The facts that undoing this attempt requires. `undefined`: it changes the document only. */
  begunOf(name: string): Begun | undefined {
    return this.#begun.get(name);
  }

  /** Undoes the last attempt of a checkpoint, if that has left something. */
  async clean(name: string): Promise<void> {
    const step = this.#begun.get(name);
    if (step === undefined) return;
    // Fails if another process has the run by now, whose work must not be undone.
    await this.#options.owner.note([{ is: 'begun', step }]);
    this.#begun.set(name, await this.#compensate(step));
    await this.#restore([step]);
    this.#begun.delete(name);
  }

  /** Resolves with what is left to undo. */
  async #compensate(step: Begun): Promise<Begun> {
    const job = this.#compensationOf(step);
    if (job === undefined) return step;
    await this.#options.call(job, `${step.name}:undo`, step.args);
    const rest = { ...step, compensate: undefined, isMadeUp: true };
    await this.#options.owner.note([{ is: 'begun', step: rest }]);
    return rest;
  }

  /** For the same work, the name that is registered now counts, so that a wrong one can be corrected. */
  #compensationOf({ name, job, args, compensate, isMadeUp }: Begun): string | undefined {
    if (isMadeUp === true) return undefined;
    const now = this.#options.checkpoints.get(name);
    const isGone = compensate !== undefined && this.#options.missing.has(compensate);
    const isSame = now?.job === job && hashOf(now.args) === hashOf(args);
    if (now?.compensate !== undefined && (isSame || isGone)) return now.compensate;
    if (!isGone) return compensate;
    throw new EngineError('bad_options', {
      detail: `undoing "${name}" needs the checkpoint "${compensate}"; export it from the jobs module, or register "${name}" with another \`compensate\``,
    });
  }

  /** Restores each resource once, to its state before the earliest of the steps, which is the last in the list. */
  async #restore(steps: readonly Begun[], others: readonly Snapshot[] = []): Promise<void> {
    const own = steps.flatMap(({ resources, before = {}, takenWith }) =>
      resources.map((resource) => ({ resource, token: before[resource], args: takenWith?.[resource] })),
    );
    /** Under other arguments, a resource is another thing, which has to go back too. The earliest snapshot comes last. */
    const snapshots = new Map<string, Snapshot>();
    for (const snapshot of [...others, ...own]) {
      const key = hashOf([snapshot.resource, argsFor(this.#resource(snapshot.resource), { ...snapshot, token: 0 })]);
      snapshots.delete(key);
      snapshots.set(key, snapshot);
    }
    for (const snapshot of snapshots.values()) {
      const resource = this.#resource(snapshot.resource);
      await this.#options.call(resource.restore, `${snapshot.resource}:restore`, argsFor(resource, snapshot));
    }
    if (steps.length + snapshots.size === 0) return;
    await this.#options.owner.note([
      ...[...snapshots.values()].map(({ resource }) => ({ is: 'restored', resource }) as const),
      ...steps.map(({ name }) => ({ is: 'cleaned', name }) as const),
    ]);
  }

  #resource(name: string): ResourceOptions {
    const resource = this.#options.resources.get(name);
    if (resource !== undefined) return resource;
    throw new EngineError('bad_options', {
      detail: `the run has changed the resource "${name}", which is not registered now; register it, so that it can be restored`,
    });
  }
}
