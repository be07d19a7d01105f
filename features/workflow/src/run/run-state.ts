/**
 * The durable state of a workflow run: its document, its completed checkpoints, its log, and which process executes it.
 * Only events change it, so its actor can replay them. Each message of an executing process names its fence, and those
 * of earlier processes are refused.
 *
 * `complete` and `noted` decide which events to record, `apply` changes the state, and `keep` makes a snapshot.
 */
import { EngineError } from '../errors.ts';
import type { Draft } from '../document/owner.ts';
import { DocumentOwner, withScratch } from '../document/owner.ts';
import type { Tree } from '../document/tree.ts';
import { hashOf } from '../plan/changes.ts';
import type { RunStatus } from '../plan/execution.ts';
import { History } from './history.ts';
import type { KeptRun } from './kept-run.ts';
import { Lines } from './lines.ts';
import type {
  Begun,
  CompletedStep,
  Leftovers,
  ListedRun,
  Command,
  ResourceOptions,
  Resources,
  RunEvent,
  Snapshot,
  Tokens,
} from './records.ts';

export class RunState {
  readonly document: DocumentOwner;
  readonly #history: History;
  #fence: number;
  #id: string | undefined;
  #by: string;
  /** `undefined`: no execution has begun. */
  #status: RunStatus | undefined;
  #mayRun: boolean;
  #commands: readonly Command[];
  #listed: ListedRun | undefined;
  #steps: readonly string[] | undefined;
  #isRemoved: boolean;
  /** The document before the last event, if that has changed it. */
  #previous: Tree | undefined;
  /** The snapshots that earlier releases took before any checkpoint. */
  #tokens: Tokens;
  /** All snapshots of resources that were ever taken, by their hash. */
  readonly #snapshots: Map<string, Snapshot> = new Map();
  readonly #resources: Map<string, ResourceOptions>;
  readonly #begun: Map<string, Begun>;
  readonly #dirty: Set<string>;
  /** The number of the last batch of lines from the executing process, to drop duplicates. */
  #batch: number;
  readonly lines: Lines;
  readonly runs: Map<string, ListedRun>;

  /** @throws EngineError `newer_format` */
  constructor(kept?: KeptRun) {
    if (kept !== undefined && kept.version !== 1)
      throw new EngineError('newer_format', { detail: `version ${String(kept.version)}` });
    const { history, head } = History.from(kept);
    this.#history = history;
    this.document = new DocumentOwner(head, kept?.revision, kept?.commits);
    this.#fence = kept?.fence ?? 0;
    this.#id = kept?.id;
    this.#by = kept?.by ?? '';
    this.#status = (kept?.hasStatus ?? this.#fence > 0) ? kept?.status : undefined;
    this.#mayRun = kept?.mayRun ?? false;
    this.#commands = kept?.orders ?? [];
    this.#listed = kept?.listed;
    this.#steps = kept?.steps;
    this.#isRemoved = kept?.isRemoved ?? false;
    this.#tokens = kept?.tokens ?? {};
    for (const snapshot of kept?.snapshots ?? []) this.#snapshots.set(hashOf(snapshot), snapshot);
    if (kept?.snapshots === undefined) for (const { tokens } of [this, ...this.completed]) this.#remember(tokens);
    this.#remember(this.#tokens);
    this.#resources = new Map(kept?.resources);
    this.#begun = new Map(kept?.begun.map((step) => [step.name, step]));
    this.#dirty = new Set(kept?.dirty);
    this.#batch = kept?.batch ?? 0;
    this.lines = new Lines(kept?.lines, kept?.firstLine);
    this.runs = new Map(kept?.runs.map((run) => [run.name, run]));
  }

  get fence(): number {
    return this.#fence;
  }

  /** Tells the run from a removed one of the same name, which had the same fences. Earlier releases do not record it. */
  get id(): string | undefined {
    return this.#id;
  }

  get by(): string {
    return this.#by;
  }

  get status(): RunStatus | undefined {
    return this.#status;
  }

  /** Whether an attempt may have outlived its execution. */
  get mayRun(): boolean {
    return this.#status === 'running' || this.#mayRun;
  }

  /** The process of those attempts. `undefined`: it may also be one before the last. */
  get ranBy(): string | undefined {
    return this.#mayRun ? undefined : this.#listed?.by;
  }

  /** The commands for the present execution. Its process may have missed them. */
  get commands(): Command[] {
    return [...this.#commands];
  }

  get listed(): ListedRun | undefined {
    return this.#listed;
  }

  /** The names of the checkpoints of the last execution. Earlier releases do not record them. */
  get steps(): readonly string[] | undefined {
    return this.#steps;
  }

  get isRemoved(): boolean {
    return this.#isRemoved;
  }

  get completed(): CompletedStep[] {
    return this.#history.completed;
  }

  get leftovers(): Leftovers {
    const { isAhead, undone } = this.#history;
    return { begun: [...this.#begun.values()], resources: [...this.#dirty], isAhead, undone };
  }

  get firstTokens(): Tokens {
    return this.#tokens;
  }

  /** The snapshots that an earlier release would restore. */
  get tokens(): Tokens {
    return { ...this.#tokens, ...this.#history.last?.tokens };
  }

  get snapshots(): Snapshot[] {
    return [...this.#snapshots.values()];
  }

  get resources(): Resources {
    return [...this.#resources];
  }

  /** @throws EngineError `taken_over` */
  check(fence: number, id?: string): void {
    if (id !== undefined && this.#id !== undefined && id !== this.#id)
      throw new EngineError('taken_over', { detail: 'it was removed, and has begun anew' });
    if (fence !== this.#fence)
      throw new EngineError('taken_over', {
        detail: this.#fence === 0 ? 'it was removed' : `by ${this.#by || 'a dry run'}`,
      });
  }

  /**
   * The events that complete a checkpoint together with its changes. None: it was completed before, and only the answer was lost.
   * @throws EngineError `conflict`, `taken_over`, …
   */
  complete(fence: number, draft: Draft, step: Omit<CompletedStep, 'revision'>, id?: string): RunEvent[] {
    this.check(fence, id);
    if (this.#history.has(step.name)) return [];
    const event = this.document.merge(draft);
    if (event === undefined) return [{ is: 'completed', step, isBare: true }];
    return [
      { is: 'document', event },
      { is: 'completed', step },
    ];
  }

  /** The events to record for an event of the process that executes the run. */
  noted(event: RunEvent): RunEvent[] {
    if (event.is !== 'returned') return [event];
    // The message may come twice.
    if (!this.#history.isAhead) return [];
    return [this.#history.hasUpdates ? { is: 'rewound' } : event];
  }

  /**
   * The event that cancels a run without its process. If it was interrupted, only the entry says so. The status stays
   * `running`, so that the next process, of any release, still waits for that one and its jobs.
   */
  cancelled(name: string, time: number): RunEvent {
    const { isQueued: _, ...listed } = this.#listed ?? { name, by: this.#by, isQueued: false };
    const status = this.#status === 'running' ? 'running' : 'cancelled';
    return { is: 'status', status, mayRun: this.#mayRun, listed: { ...listed, status: 'cancelled', time } };
  }

  /** A copy of the document for a dry run, as it would be if only the first `kept` checkpoints stayed. */
  copy(kept: number): DocumentOwner {
    const { tree, revision } = this.document;
    const copy = new DocumentOwner(tree, revision);
    const back = this.#history.treeWith(kept, revision);
    if (back !== undefined) restore(copy, back, kept === 0);
    return copy;
  }

  /** The document for a compensation. It goes back only after the last one, so they get copies. */
  toUndo(): DocumentOwner {
    const { tree, revision } = this.document;
    const back = this.#history.treeToUndo(revision);
    return back === undefined ? this.document : new DocumentOwner(withScratch(back, tree), revision);
  }

  apply(event: RunEvent): void {
    const previous = this.#previous;
    this.#previous = undefined;
    switch (event.is) {
      case 'document':
        this.#previous = this.document.tree;
        if (event.event.is === 'commit') this.#history.updated(event.event.operations);
        return this.document.apply(event.event);
      case 'owned':
        this.#fence += 1;
        this.#id ??= event.id;
        this.#batch = 0;
        this.#commands = [];
        this.#by = event.by;
        return;
      case 'begun':
        this.#begun.set(event.step.name, event.step);
        for (const resource of event.step.resources) this.#dirty.add(resource);
        return this.#remember(event.step.before ?? {}, event.step.takenWith);
      case 'cleaned':
        this.#begun.delete(event.name);
        return;
      case 'completed':
        return this.#completed(event.step, event.isBare === true ? undefined : previous);
      case 'undone':
        return this.#undone(event.name);
      case 'returned':
      case 'rewound':
        return this.#returned(event.is === 'rewound');
      case 'tokens':
        this.#tokens = { ...this.#tokens, ...event.tokens };
        return this.#remember(event.tokens);
      case 'restored':
        this.#dirty.delete(event.resource);
        return;
      case 'lines':
        if (event.order !== undefined) this.#addCommand(event.order);
        if (event.batch !== undefined && event.batch <= this.#batch) return;
        this.#batch = event.batch ?? this.#batch;
        return this.lines.add(event.lines);
      case 'status':
        this.#status = event.status;
        this.#mayRun = event.mayRun === true;
        this.#listed = event.listed;
        this.#steps = event.steps ?? this.#steps;
        for (const [name, resource] of event.resources ?? []) this.#resources.set(name, resource);
        return this.#history.renew(event.renewed ?? []);
      case 'removing':
        this.#isRemoved = true;
        return;
      case 'listed':
        this.runs.delete(event.run.name);
        if (event.isRemoved !== true) this.runs.set(event.run.name, event.run);
        return;
      default:
        // Leaving one out would change all that follows.
        throw new EngineError('newer_format', { detail: `the event ${String((event as { is: unknown }).is)}` });
    }
  }

  #addCommand(order: Command): void {
    const aim = (each: Command): string => (each.is === 'level' ? `level ${each.checkpoint ?? ''}` : each.is);
    this.#commands = [...this.#commands.filter((each) => aim(each) !== aim(order)), order];
  }

  #completed({ followers, ...step }: Omit<CompletedStep, 'revision'>, before: Tree | undefined): void {
    const { revision, tree } = this.document;
    this.#begun.delete(step.name);
    for (const resource of Object.keys(step.tokens)) this.#dirty.delete(resource);
    this.#remember(step.tokens, step.undo?.takenWith);
    // Tokens may be large, and all steps share a message.
    const tokens = isFresh(step.undo) ? {} : { ...this.tokens, ...step.tokens };
    const outdates = followers && before && this.#history.outdated(followers, before, tree);
    this.#history.add({ ...step, tokens, revision, ...(outdates && { outdates }) }, before ?? tree, tree);
  }

  #undone(name: string): void {
    const { last } = this.#history;
    if (last?.name !== name) return;
    for (const resource of last.undo?.resources ?? []) this.#dirty.add(resource);
    this.#history.undo();
  }

  #returned(keepsUpdates: boolean): void {
    const history = this.#history;
    const tree = keepsUpdates ? history.treeWith(Infinity, this.document.revision + 1) : undefined;
    restore(this.document, tree ?? history.lastTree, history.last === undefined);
    history.returned();
  }

  #remember(tokens: Tokens, takenWith: Begun['takenWith'] = {}): void {
    const args = new Map(Object.entries(takenWith));
    for (const [resource, token] of Object.entries(tokens)) {
      const snapshot = { resource, token, args: args.get(resource) };
      this.#snapshots.set(hashOf(snapshot), snapshot);
    }
  }

  /** Returns the whole state as plain data, for a snapshot. */
  keep(): KeptRun {
    return {
      version: 1,
      revision: this.document.revision,
      commits: this.document.commits,
      fence: this.#fence,
      id: this.#id,
      by: this.#by,
      status: this.#status ?? 'paused',
      hasStatus: this.#status !== undefined,
      mayRun: this.#mayRun,
      orders: this.#commands,
      listed: this.#listed,
      steps: this.#steps,
      isRemoved: this.#isRemoved,
      ...this.#history.keep(this.document.tree),
      tokens: this.#tokens,
      snapshots: this.snapshots,
      resources: this.resources,
      begun: [...this.#begun.values()],
      dirty: [...this.#dirty],
      batch: this.#batch,
      lines: [...this.lines.all()],
      firstLine: this.lines.first,
      runs: [...this.runs.values()],
    };
  }
}

/** Whether the step has snapshots from when it began. */
function isFresh(step: Begun | undefined): boolean {
  return step?.before !== undefined && step.resources.length > 0;
}

function restore(document: DocumentOwner, tree: Tree, startsOver: boolean): void {
  document.apply({ is: 'restore', to: 0 }, tree);
  if (startsOver) document.apply({ is: 'clear' });
}
