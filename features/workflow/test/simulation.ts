/**
 * Executions of one run in one thread, where a list of numbers decides what happens next: jobs return, fail and are lost,
 * processes die or are stopped for a while, others take over, the owner starts again from its log or its snapshot. After
 * each step, everything that must always hold is checked.
 */
import { deepStrictEqual as same, fail, ok } from 'node:assert/strict';
import type { Draft } from '../src/document/owner.ts';
import type { Operation } from '../src/document/operations.ts';
import { childrenIn, countIn, recordIn, rootId, subtreeIn, treeOf, volatileId } from '../src/document/tree.ts';
import { EngineError } from '../src/errors.ts';
import type { Effect, ExecutionEvent } from '../src/plan/execution.ts';
import { Execution } from '../src/plan/execution.ts';
import { fingerprintOf } from '../src/plan/changes.ts';
import { planOf } from '../src/plan/plan.ts';
import type { Checkpoint } from '../src/plan/registration.ts';
import { Registrations } from '../src/plan/registration.ts';
import type { RunEvent } from '../src/run/records.ts';
import { RunState } from '../src/run/run-state.ts';
import { entriesOf } from '../src/document/sorted-map.ts';
import type { Tree } from '../src/document/tree.ts';

/** Mistakes that the checks must find. */
export const bugs = ['no fence', 'completes cancelled', 'starts early', 'keeps undone changes', 'two parents'] as const;
export type Bug = (typeof bugs)[number];

interface Process {
  readonly fence: number;
  readonly execution: Execution;
  readonly jobs: Map<string, { readonly draft: Draft; readonly attempt: number }>;
  readonly stopped: Set<string>;
}

const names = ['a', 'b', 'c', 'd', 'e', 'f'];

export class SimulatedRun {
  #state: RunState = new RunState();
  readonly #log: RunEvent[] = [];
  readonly #processes: Process[] = [];
  readonly #checkpoints: readonly Checkpoint[];
  readonly #bug: Bug | undefined;
  /** Nodes of attempts that were cancelled. */
  readonly #never: Set<string> = new Set();
  #count: number = 0;

  constructor(shape: readonly number[], bug?: Bug) {
    const registrations = new Registrations();
    for (const [at, name] of names.entries()) {
      const kind = (shape[at] ?? 0) % 3;
      const earlier = names.slice(0, at).filter((_, other) => ((shape[at] ?? 0) >> (other + 2)) % 2 === 1);
      registrations.add(name, kind === 0 ? {} : kind === 1 ? { parallel: true } : { after: earlier });
    }
    this.#checkpoints = registrations.checkpoints();
    this.#bug = bug;
  }

  /** Number of completed checkpoints, and of processes that have had the run. */
  get reached(): { readonly completed: number; readonly owners: number } {
    return { completed: this.#state.completed.length, owners: this.#state.fence };
  }

  step(choice: number): void {
    const process = this.#processes[Math.floor(choice / 16) % Math.max(1, this.#processes.length)];
    const jobs = [...(process?.jobs.keys() ?? [])];
    const job = jobs[Math.floor(choice / 64) % Math.max(1, jobs.length)];
    const kind = choice % 16;
    if (process === undefined || kind === 0) this.#begin(choice);
    else if (kind === 1) this.#restart(choice);
    else if (kind === 2) this.#tell(process, { is: 'cancel' });
    // It has died; its jobs end with it.
    else if (kind === 3) this.#processes.splice(this.#processes.indexOf(process), 1);
    else if (job === undefined) return;
    else if (kind === 4) this.#end(process, job, { is: 'failed', name: job, again: choice % 32 < 16 });
    else if (process.stopped.has(job)) this.#end(process, job, { is: 'stopped', name: job });
    else this.#tell(process, { is: 'returned', name: job });
    this.check();
  }

  /** Somebody executes the run, from a random start if that is possible. Others may still believe that they have it. */
  #begin(choice: number): void {
    this.#record({ is: 'owned', by: `${choice}` });
    const known = { checkpoints: this.#checkpoints, completed: this.#state.completed, codeOf: () => ({ code: '' }) };
    const wanted = names[Math.floor(choice / 16) % 12];
    let plan = planOf(known);
    if (wanted !== undefined && choice % 7 === 0) {
      try {
        plan = planOf(known, { from: wanted });
      } catch (error) {
        ok(error instanceof EngineError);
      }
    }
    for (const name of plan.undo) this.#record({ is: 'undone', name });
    if (plan.undo.length > 0 && this.#bug !== 'keeps undone changes') this.#record({ is: 'returned' });
    const steps =
      this.#bug === 'starts early' ? plan.steps.map((step) => ({ ...step, after: step.after.slice(1) })) : plan.steps;
    const retries = new Map(names.map((name) => [name, 1]));
    const execution = new Execution({
      plan: { ...plan, steps },
      retries,
      stopOnError: choice % 2 === 0,
      concurrency: 3,
    });
    const process: Process = { fence: this.#state.fence, execution, jobs: new Map(), stopped: new Set() };
    this.#processes.push(process);
    this.#tell(process, { is: 'begin' });
  }

  #tell(process: Process, event: ExecutionEvent): void {
    for (const effect of process.execution.take(event)) this.#perform(process, effect);
  }

  #end(process: Process, job: string, event: ExecutionEvent): void {
    if (event.is === 'stopped') this.#never.add(process.jobs.get(job)?.draft.id ?? '');
    if (this.#bug === 'completes cancelled' && event.is === 'stopped') this.#commit(process, job);
    process.jobs.delete(job);
    process.stopped.delete(job);
    this.#tell(process, event);
  }

  #perform(process: Process, effect: Effect): void {
    if (effect.do === 'end') return same(process.jobs.size, 0);
    const { name, attempt } = effect;
    if (effect.do === 'start') process.jobs.set(name, { draft: this.#work(name), attempt });
    else if (effect.do === 'stop') process.stopped.add(name);
    else {
      const isDone = this.#commit(process, name);
      process.jobs.delete(name);
      this.#tell(process, isDone ? { is: 'committed', name } : { is: 'failed', name, again: true });
    }
  }

  /** Each attempt leaves a node that names its checkpoint, and moves a node that all have in common. */
  #work(name: string): Draft {
    this.#count += 1;
    const id = `${this.#count}`;
    const insert: Operation = { do: 'insert', id, type: 'done', name, fields: {}, place: { parent: rootId } };
    const shared = recordIn(this.#state.document.tree, 'shared');
    const to = [...childrenIn(this.#state.document.tree, rootId)].at(this.#count % 3)?.id ?? rootId;
    const other: Operation =
      shared === undefined
        ? { do: 'insert', id: 'shared', type: '', name: '', fields: {}, place: { parent: id } }
        : { do: 'move', id: 'shared', place: { parent: to === 'shared' ? rootId : to } };
    return { id, from: 0, base: this.#state.document.revision, operations: [insert, other] };
  }

  #commit({ fence, jobs }: Process, name: string): boolean {
    const draft = jobs.get(name)?.draft;
    const checkpoint = this.#checkpoints.find((each) => each.name === name);
    if (draft === undefined || checkpoint === undefined) return false;
    const step = { name, fingerprint: fingerprintOf(checkpoint, { code: '' }), tokens: {}, undo: undefined };
    try {
      const events = this.#state.complete(this.#bug === 'no fence' ? this.#state.fence : fence, draft, step);
      if (events.length > 0) same(fence, this.#state.fence, 'a process that has lost the run has changed it');
      for (const event of events) this.#record(event);
      return true;
    } catch (error) {
      ok(error instanceof EngineError);
      return false;
    }
  }

  #record(event: RunEvent): void {
    this.#log.push(structuredClone(event));
    this.#state.apply(event);
    if (this.#bug !== 'two parents' || event.is !== 'document') return;
    // As if a move had forgotten the place before.
    const { children } = this.#state.document.tree;
    if (recordIn(this.#state.document.tree, 'shared')?.changed['@place'] === undefined) return;
    Object.assign(this.#state.document.tree, { children: { ...children, value: 'shared' } });
  }

  #restart(choice: number): void {
    const before = this.#state;
    const later = choice % 32 < 16 ? new RunState() : new RunState(structuredClone(before.keep()));
    if (choice % 32 < 16) for (const event of this.#log) later.apply(structuredClone(event));
    same(later.keep(), before.keep());
    this.#state = later;
  }

  check(): void {
    const { completed, document } = this.#state;
    checkTree(document.tree);
    const done = completed.map(({ name }) => name);
    for (const [at, { name, fingerprint }] of completed.entries())
      for (const other of fingerprint.after)
        if (!done.slice(0, at).includes(other)) fail(`${name} is completed, and ${other} was not before it`);
    same(
      fingerprintsOf(this.#checkpoints, done),
      completed.map(({ fingerprint }) => fingerprint),
    );
    const marks = [...childrenIn(document.tree, rootId)].filter(({ id }) => id !== volatileId && id !== 'shared');
    // The document has the changes of completed checkpoints, and no others.
    same(marks.map(({ name }) => name).toSorted(), done.toSorted());
    for (const { id, name } of marks) if (this.#never.has(id)) fail(`${name} was cancelled, and is completed`);
  }
}

function fingerprintsOf(checkpoints: readonly Checkpoint[], done: readonly string[]) {
  return done.map((name) => {
    const checkpoint = checkpoints.find((each) => each.name === name);
    return checkpoint && fingerprintOf(checkpoint, { code: '' });
  });
}

/** Every record is reached from the root on one way, and the indexes name nothing else. */
export function checkTree(tree: Tree): void {
  const root = recordIn(tree, rootId);
  const reached = new Set<string>();
  for (const { id } of root === undefined ? [] : subtreeIn(tree, root)) {
    ok(!reached.has(id), `${id} is in two places`);
    reached.add(id);
  }
  same(reached.size, countIn(tree));
  const records = [...entriesOf(tree.records)].map(([, record]) => record);
  same(treeOf(records), tree);
}
