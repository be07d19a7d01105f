/**
 * Detects whether a workflow's completed checkpoints (steps) have changed since they ran. It compares their stored
 * fingerprints with the registered ones, and decides for each change whether to keep the step, repeat it, or refuse to
 * run.
 */
import { createHash } from 'node:crypto';
import { types } from 'node:util';
import type { Checkpoint } from './registration.ts';
import { orderOf } from './versions.ts';

/** A node's fingerprint of the code of a job. */
export interface CodePrint {
  /** The hash of its text, which is all that earlier releases know. It changes with nearly all of the module. */
  readonly code: string;
  /** The hash of the code that it uses. */
  readonly parsed?: string | undefined;
  /** The version that its author states instead. */
  readonly version?: string | undefined;
}

/** Identifies a checkpoint by its content. */
export interface Fingerprint extends CodePrint {
  readonly job: string;
  /** The hash of its arguments. */
  readonly args: string;
  /** The hash of the ArrayBuffers among them, whose bytes `args` leaves out. Earlier releases did not record it. */
  readonly buffers?: string | undefined;
  readonly after: readonly string[];
  /** The checkpoints that waited directly for it. Earlier releases did not record it. */
  readonly next?: readonly string[] | undefined;
  /** The hash of its declared paths and resources. */
  readonly uses: string;
  /** Like `uses`, but independent of their order. Earlier releases did not record it. */
  readonly usesSorted?: string | undefined;
  /** Somebody has accepted that it is not registered any more. */
  readonly isRetired?: boolean | undefined;
  /** Somebody has accepted what other checkpoints have changed up to this revision of the document. */
  readonly acceptedAt?: number | undefined;
}

/** A completed checkpoint. */
export interface Completed {
  readonly name: string;
  readonly fingerprint: Fingerprint;
  readonly revision?: number;
  /** Checkpoints that come after it, were completed before it, and have used a part of the document that it has changed. */
  readonly outdates?: readonly string[];
  /** There is no record of what it has read, since an earlier release has completed it. It is never outdated. */
  readonly mayHaveRead?: boolean;
}

/** The facts from which a plan is made. */
export interface Known {
  /** The registered checkpoints, each after its dependencies. */
  readonly checkpoints: readonly Checkpoint[];
  /** In the order of their completion. */
  readonly completed: readonly Completed[];
  readonly codeOf: (job: string) => CodePrint;
}

export function fingerprintOf(checkpoint: Checkpoint, { code, parsed, version }: CodePrint): Fingerprint {
  const { job, args, after, next, reads, writes, resources } = checkpoint;
  const uses = hashOf([reads, writes, resources]);
  const usesSorted = hashOf([reads, writes, resources].map((list) => list?.toSorted()));
  const found: Uint8Array[] = [];
  const given = { args: hashOf(args, found), ...(found.length > 0 && { buffers: hashOf(found) }) };
  return { job, code, parsed, version: checkpoint.version ?? version, ...given, after, next, uses, usesSorted };
}

/** Equal for equal contents, whatever the order of properties. The bytes of ArrayBuffers go to `buffers` instead. */
export function hashOf(value: unknown, buffers: Uint8Array[] = []): string {
  return createHash('sha256').update(canonical(value, buffers)).digest('base64url').slice(0, 16);
}

function canonical(value: unknown, buffers: Uint8Array[]): string {
  if (typeof value === 'bigint') return `${value}n`;
  if (typeof value === 'string') return JSON.stringify(value);
  if (typeof value !== 'object' || value === null) return Object.is(value, -0) ? '-0' : String(value);
  if (types.isDate(value)) return `Date(${value.getTime()})`;
  if (value instanceof Map) return `Map(${canonical([...value], buffers)})`;
  if (value instanceof Set) return `Set(${canonical([...value], buffers)})`;
  if (value instanceof Error) return `Error(${value.name}: ${value.message})`;
  if (ArrayBuffer.isView(value))
    return `Bytes(${Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('base64')})`;
  if (Array.isArray(value)) return `[${value.map((item) => canonical(item, buffers)).join()}]`;
  if (types.isArrayBuffer(value)) buffers.push(new Uint8Array(value));
  const entries = Object.entries(value).filter(([, inner]) => inner !== undefined);
  const sorted = entries.sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${sorted.map(([key, inner]) => `${JSON.stringify(key)}:${canonical(inner, buffers)}`).join()}}`;
}

/** How to treat a completed checkpoint that has changed. */
export type Treatment = 'again' | 'keep' | 'refuse';

export interface Change {
  readonly name: string;
  readonly why: string;
  /** It applies unless the caller chooses one for all changes. */
  readonly treatment: Treatment;
  /** It is not registered any more. */
  readonly isGone?: boolean;
  /** It is gone, and one that is left to run resembles it. Keeping it could do its work twice. */
  readonly mayBeRenamed?: boolean;
}

export interface Changes {
  /** The changes, by the names of completed checkpoints, in their order. */
  readonly changed: ReadonlyMap<string, Change>;
  /** Completed checkpoints that may have changed, since an earlier release knew their code only together with its module. */
  readonly doubted: ReadonlySet<string>;
  /** Completed checkpoints whose stored fingerprint gets a more exact code hash or version. */
  readonly renewed: readonly Completed[];
}

export function changesOf(known: Known): Changes {
  const registered = new Map(known.checkpoints.map((checkpoint) => [checkpoint.name, checkpoint]));
  const changed = new Map<string, Change>();
  const doubted = new Set<string>();
  const renewed: Completed[] = [];
  const outdating = new Map(
    known.completed.flatMap((step) => step.outdates?.map((name) => [name, step] as const) ?? []),
  );
  for (const { name, fingerprint: before } of known.completed) {
    const checkpoint = registered.get(name);
    if (checkpoint === undefined) {
      if (before.isRetired !== true) changed.set(name, absenceOf(name, before, known));
      continue;
    }
    const now = fingerprintOf(checkpoint, known.codeOf(checkpoint.job));
    const by = outdating.get(name);
    const stale = by && (by.revision ?? 0) > (before.acceptedAt ?? 0) ? outdatedBy(by.name) : undefined;
    const conflict =
      otherWork(before, now) ?? stale ?? (isSame(before.after, now.after) ? undefined : reversal(known, name));
    const change = changeOf(name, before, now, conflict);
    const { code, parsed, version } = now;
    if (change !== undefined) changed.set(name, change);
    else if (parsed !== undefined && (parsed !== before.parsed || version !== before.version))
      renewed.push({ name, fingerprint: { ...before, code, parsed, version } });
    // A first version is recorded also with other code, or raising it later would go unnoticed.
    if (change?.treatment === 'keep' && before.version === undefined && version !== undefined)
      renewed.push({ name, fingerprint: { ...before, version } });
    if ((parsed === undefined) !== (before.parsed === undefined) && code !== before.code) doubted.add(name);
  }
  return { changed, doubted, renewed };
}

export function outdatedBy(name: string): string {
  return `has used a part of the document that ${name} has changed since`;
}

/** The changes for which a checkpoint is not simply kept, in the order of completion. */
export function unkept({ changed }: Changes, choice: Treatment | undefined): Change[] {
  return [...changed.values()]
    .map((change) => ({ ...change, treatment: treatmentOf(change, choice) }))
    .filter(({ treatment }) => treatment !== 'keep');
}

function treatmentOf({ treatment, mayBeRenamed }: Change, choice: Treatment | undefined): Treatment {
  return choice === 'keep' && mayBeRenamed === true ? 'refuse' : (choice ?? treatment);
}

/**
 * The change for a completed checkpoint that is no longer registered. It looks for a renamed one with the same job,
 * code or arguments. One match is enough, since a deployment may edit more than the name.
 */
function absenceOf(name: string, before: Fingerprint, { checkpoints, completed, codeOf }: Known): Change {
  const done = new Set(completed.map((step) => step.name));
  const open = checkpoints.filter((checkpoint) => !done.has(checkpoint.name));
  // Steps often share their arguments. Those that came after this one are not this one under a new name.
  const later = new Set(before.next);
  for (const step of checkpoints) if (step.after.some((other) => later.has(other))) later.add(step.name);
  const similar =
    open.find(({ job }) => job === before.job) ??
    open.find(({ job }) => before.parsed !== undefined && codeOf(job).parsed === before.parsed) ??
    open.find((step) => !later.has(step.name) && hashOf(step.args) === before.args);
  const change = { name, why: 'is not registered any more', treatment: 'refuse', isGone: true } as const;
  if (similar === undefined) return change;
  return { ...change, why: `${change.why}, and may have been renamed to ${similar.name}`, mayBeRenamed: true };
}

/**
 * Only a raised version asks for undoing. A lower one comes from a deployment that was rolled back, or from an old copy.
 * `conflict`: why what was done is not what is registered now.
 */
function changeOf(name: string, before: Fingerprint, now: Fingerprint, conflict?: string): Change | undefined {
  const edit = otherDefinition(before, now);
  const order =
    now.version === undefined || now.version === before.version ? 0 : orderOf(before.version ?? '1', now.version);
  if (edit !== undefined && before.version !== undefined && order === 1) return { name, why: edit, treatment: 'again' };
  if (conflict !== undefined) return { name, why: conflict, treatment: 'refuse' };
  // A first version above 1 may ask for a repetition, or only name the code that there is.
  if (order === undefined || order === 1) return { name, why: unclearVersion(before, now), treatment: 'refuse' };
  return edit === undefined ? undefined : { name, why: edit, treatment: 'keep' };
}

function unclearVersion(before: Fingerprint, now: Fingerprint): string {
  if (before.version === undefined) return `was completed without a version, and now has version ${now.version}`;
  return `was completed in version ${before.version}, and now has version ${now.version}, which may be higher or lower`;
}

function otherWork(before: Fingerprint, now: Fingerprint): string | undefined {
  const isSameCode = before.parsed !== undefined && before.parsed === now.parsed;
  if (before.job !== now.job && !isSameCode) return `ran the job ${before.job}, and now has the job ${now.job}`;
  const argsSame = before.args === now.args && (before.buffers ?? now.buffers) === now.buffers;
  return argsSame ? undefined : 'has other arguments than when it was completed';
}

function otherDefinition(before: Fingerprint, now: Fingerprint): string | undefined {
  const hasVersions = before.version !== undefined && now.version !== undefined;
  if (hasVersions && before.version !== now.version)
    return `was completed in version ${before.version}, and now has version ${now.version}`;
  if (!hasVersions && hasOtherCode(before, now)) return 'has other code than when it was completed';
  const usesSame = before.uses === now.uses || before.usesSorted === now.usesSorted;
  return usesSame ? undefined : 'declares other paths or resources than when it was completed';
}

function hasOtherCode(before: CodePrint, now: CodePrint): boolean {
  if (before.parsed === undefined) return now.parsed === undefined && before.code !== now.code;
  return now.parsed !== undefined && before.parsed !== now.parsed;
}

/**
 * Describes a reversed dependency: the checkpoint now waits for one that used to wait for it. No other reordering is a
 * change.
 */
function reversal({ checkpoints, completed }: Known, name: string): string | undefined {
  const earlier = new Set([name]);
  for (const { name: other, after } of checkpoints.toReversed())
    if (earlier.has(other)) for (const each of after) earlier.add(each);
  const later = followersOf(
    name,
    completed.map((step) => ({ name: step.name, after: step.fingerprint.after })),
  );
  const other = [...later].find((each) => earlier.has(each));
  return other === undefined ? undefined : `was completed before ${other}, and now comes after it`;
}

/** The steps that wait for one, however indirectly. */
export function followersOf(name: string, steps: readonly Pick<Checkpoint, 'name' | 'after'>[]): ReadonlySet<string> {
  const followers = new Set<string>();
  for (const step of steps)
    if (step.name !== name && step.after.some((other) => other === name || followers.has(other)))
      followers.add(step.name);
  return followers;
}

function isSame(one: readonly string[], other: readonly string[]): boolean {
  return one.toSorted().join() === other.toSorted().join();
}
