/**
 * The in-memory state of a workflow run in its owner (a durable actor): which process executes it, the commands for
 * that process, and its last progress report. Also has the types of the owner's answers.
 */
import { onAbort } from '@muster/base';
import type { DocumentOwner, Draft } from '../document/owner.ts';
import { EngineError } from '../errors.ts';
import type { RunStatus, StepState } from '../plan/execution.ts';
import { WakeUp } from '../wake-up.ts';
import type { KeptRun } from './kept-run.ts';
import type { CompletedStep, Leftovers, ListedRun, Command, Resources, RunEvent, Snapshot, Tokens } from './records.ts';
import type { Reply } from './reply.ts';
import { reply } from './reply.ts';
import { RunState } from './run-state.ts';

/** The state and progress of one step. */
export interface StepView {
  readonly name: string;
  readonly state: StepState;
  readonly percent: number;
  readonly attempt: number;
  readonly node: string;
  readonly after: readonly string[];
  /** Its latest text with `ctx.progress`. */
  readonly text: string;
}

/** The state of an execution, for people. */
export interface RunView {
  readonly percent: number;
  readonly steps: readonly StepView[];
}

/** The status of a workflow, who executes it, and how far its steps are. */
export interface Overview {
  readonly name: string;
  /** `unknown`: nobody has executed a run of this name. */
  readonly status: RunStatus | 'unknown';
  /** A process executes it now. If the status is `running` and this is false, that process is gone. */
  readonly isHeld: boolean;
  readonly by: string;
  readonly completed: readonly CompletedStep[];
  readonly view: RunView | undefined;
  /** While there is no `view`, as after a restart: the names of all checkpoints. Earlier releases do not record them. */
  readonly steps?: readonly string[] | undefined;
  /** Its entry for `listRuns`, which may have missed it. Earlier releases do not record that. */
  readonly listed?: ListedRun | undefined;
}

/** The facts from which a plan is made. */
export interface Facts {
  readonly completed: readonly CompletedStep[];
  readonly leftovers?: Leftovers;
  /** The node of the owner. */
  readonly node: string;
  readonly status?: Overview['status'];
  /** An attempt may have outlived its execution. */
  readonly mayRun?: boolean;
  /** The process of that attempt, if it is known. */
  readonly ranBy?: string | undefined;
  /** Somebody has begun to remove the run. */
  readonly isRemoved?: boolean;
  readonly listed?: ListedRun | undefined;
}

/** The first message to the process that has taken a run. */
export interface Taken extends Facts {
  readonly status: Overview['status'];
  readonly fence: number;
  readonly id?: string | undefined;
  readonly leftovers: Leftovers;
  /** Milliseconds for which an earlier process may still hang, and so not kill its jobs. */
  readonly silentMs?: number;
  /** The run is new, and the owner has recorded the `opening` of the request. */
  readonly isOpened?: boolean;
  /** Snapshots of earlier releases: after the last completed checkpoint, and before any. */
  readonly tokens: Tokens;
  readonly first: Tokens;
}

/** The process that has taken a run sends this with each message. Processes of earlier releases have no `id`. */
export type FencingToken = Pick<Taken, 'fence' | 'id'>;

interface Claim {
  readonly isForced: boolean;
  /** The caller has the run already, and has lost its stream. */
  readonly isBack: boolean;
  readonly isDryRun: boolean;
  /** The node of the owner. */
  readonly node: string;
}

interface Holder {
  readonly commands: Command[];
  readonly isDryRun: boolean;
}

export class LiveRun {
  readonly name: string;
  readonly state: RunState;
  readonly wakeUp: WakeUp = new WakeUp();
  /** Until when a process that had the run and has fallen silent may hang, by the clock of the owner. */
  silentUntil: number = -Infinity;
  /** The number of processes that wait for the one that had the run, and take it if that does not come back. */
  successors: number = 0;
  #holder: Holder | undefined;
  /** Includes processes from which the run was taken, and which have not let go. Their jobs may still run. */
  readonly #holders: Set<Holder> = new Set();
  #wasHeld: boolean = false;
  #view: RunView | undefined;
  /** The document of a dry run. */
  #copy: DocumentOwner | undefined;
  /** The document that a compensation reads. */
  #toUndo: DocumentOwner | undefined;

  constructor(name: string, kept?: KeptRun) {
    this.name = name;
    this.state = new RunState(kept);
  }

  apply(event: RunEvent): void {
    this.state.apply(event);
    if (['owned', 'undone', 'returned', 'rewound'].includes(event.is)) this.#toUndo = undefined;
    this.wakeUp.all();
  }

  /** The run was being executed when this owner started, and its process has not come here. */
  get mayBeHeldElsewhere(): boolean {
    return this.state.status === 'running' && !this.#wasHeld;
  }

  /** A process has the run, or may come back to it. */
  get mayBeExecuted(): boolean {
    return this.#holder !== undefined || this.state.status === 'running';
  }

  /** Its process has gone in the middle of an execution, and no other is about to continue it. */
  get isInterrupted(): boolean {
    return this.#status === 'running' && this.#holder === undefined && this.successors === 0;
  }

  /** The status for people. See `RunState.cancelled`. */
  get #status(): RunStatus | undefined {
    const { status, listed } = this.state;
    return status === 'running' && listed?.status === 'cancelled' ? 'cancelled' : status;
  }

  overview(): Overview {
    const { by, completed, listed } = this.state;
    const isHeld = this.#holder !== undefined;
    const status = this.#status ?? (isHeld && this.#holder?.isDryRun !== true ? 'running' : 'unknown');
    const steps = this.#view === undefined ? this.state.steps : undefined;
    const recorded = { ...(listed && { listed }), ...(steps && { steps }) };
    return { name: this.name, status, isHeld, by, completed, view: this.#view, ...recorded };
  }

  facts(node: string): Taken {
    const {
      fence,
      id,
      completed,
      leftovers,
      tokens,
      firstTokens: first,
      status = 'unknown',
      mayRun,
      ranBy,
      isRemoved,
      listed,
    } = this.state;
    return { fence, id, completed, leftovers, tokens, first, node, status, mayRun, ranBy, isRemoved, listed };
  }

  snapshots(): { readonly snapshots: readonly Snapshot[]; readonly resources: Resources } {
    const { snapshots, resources } = this.state;
    return { snapshots, resources };
  }

  /** Gives a dry run a document of its own. */
  rehearse({ fence, id }: FencingToken, kept: number): void {
    this.state.check(fence, id);
    this.#copy = this.state.copy(kept);
  }

  /** The document that a transaction works on. @throws EngineError `unavailable` */
  documentOf(draft: Draft | undefined): DocumentOwner {
    if (draft?.scope !== undefined && 'isUndoing' in draft.scope) return (this.#toUndo ??= this.state.toUndo());
    if (draft?.scope === undefined || !('isDryRun' in draft.scope)) return this.state.document;
    if (this.#copy !== undefined) return this.#copy;
    throw new EngineError('unavailable', { detail: 'the owner of the run has started again during the dry run' });
  }

  report({ fence, id }: FencingToken, view: RunView | undefined): void {
    this.state.check(fence, id);
    if (this.#holder?.isDryRun === true) return;
    this.#view = view;
    this.wakeUp.all();
  }

  /** @throws EngineError `bad_options` if nobody executes the run */
  command(command: Command): void {
    const { status } = this.state;
    const later = status === 'running' ? '; if the last one comes back, it gets this order' : '';
    const why = status === undefined ? ', and no run of this name is known' : later;
    if (this.#holder === undefined)
      throw new EngineError('bad_options', { detail: `no process executes the run "${this.name}" now${why}` });
    this.#holder.commands.push(command);
    this.wakeUp.all();
  }

  /**
   * Lets the caller execute the run for as long as it reads this stream. `begin` makes it the owner, if it was not before. The first item says
   * that it has the run, with the facts of that moment: a moment later, the fence may be another's. An error is the last item: `busy`, or
   * `taken_over`.
   */
  async *hold(
    { isForced, isBack, isDryRun, node }: Claim,
    signal: AbortSignal,
    begin: () => void,
  ): AsyncGenerator<Reply<Command | Taken>> {
    if (signal.aborted) return;
    const holder: Holder = { commands: isBack ? this.state.commands : [], isDryRun };
    if (isBack && this.#holder !== undefined) this.#release(this.#holder);
    const begun = reply(() => {
      if (this.#holder !== undefined && !isForced)
        throw new EngineError('busy', { detail: this.#holder.isDryRun ? 'a dry run' : this.state.by });
      begin();
    });
    if (begun.is !== 'value') return void (yield begun);
    this.#holder = holder;
    this.#wasHeld = true;
    this.#holders.add(holder);
    this.wakeUp.all();
    const forget = onAbort(signal, () => this.#release(holder));
    try {
      const isHeld = (): boolean => this.#holder === holder && !signal.aborted;
      // A process that hangs keeps its jobs until its session ends.
      while (isHeld() && this.#holders.size > 1) await this.wakeUp.next(signal);
      if (isHeld()) yield { is: 'value', value: this.facts(node) };
      while (isHeld()) {
        const value = holder.commands.shift();
        if (value === undefined) await this.wakeUp.next(signal);
        else yield { is: 'value', value };
      }
      if (this.#holders.has(holder)) yield { is: 'error', code: 'taken_over', detail: undefined, conflicts: [] };
      while (this.#holders.has(holder) && !signal.aborted) await this.wakeUp.next(signal);
    } finally {
      forget();
      this.#release(holder);
    }
  }

  #release(holder: Holder): void {
    this.#holders.delete(holder);
    if (this.#holder === holder) [this.#holder, this.#copy] = [undefined, undefined];
    this.wakeUp.all();
  }
}
