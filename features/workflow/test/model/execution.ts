/** One execution with faults, compared with the model before each attempt and at its end. */
import { deepStrictEqual as same, ok, rejects } from 'node:assert/strict';
import { setImmediate as turn } from 'node:timers/promises';
import type { Reader } from '../../src/document/reader.ts';
import { EngineError } from '../../src/errors.ts';
import type { Plan } from '../../src/plan/plan.ts';
import type { CheckpointContext } from '../../src/run/attempt.ts';
import { resultOf, type RunHandle } from '../../src/run/run-handle.ts';
import type { RunEvent } from '../../src/run/records.ts';
import type { Choice, Model, Step } from './model.ts';
import type { Jobs, World } from './world.ts';
import { mortal } from './world.ts';

export interface Scene {
  readonly world: World;
  readonly model: Model;
  /** The checkpoints whose message to customers stands. */
  readonly told: Set<string>;
}

export interface Faults {
  /** What happens at the tick `at`. */
  readonly is: 'none' | 'kill' | 'cancel' | 'pause';
  readonly at: number;
  /** One of so many jobs fails halfway. 0: none. */
  readonly failing: number;
  readonly isDryRun: boolean;
}

export class CheckedExecution implements Jobs {
  readonly #scene: Scene;
  readonly #faults: Faults;
  readonly #life = new AbortController();
  /** Assertions of jobs, which the engine would take for their failures. */
  readonly #differences: unknown[] = [];
  #handle: RunHandle | undefined;
  #plan: Plan | undefined;
  #due: string[] = [];
  #ticks = 0;
  #isInterrupted = false;
  #hasBegun = false;
  #hasArrived = false;
  /** The attempt that has returned last, and may be completed. */
  #returned: { readonly step: Step; readonly mark: string } | undefined;
  #dryNames: readonly string[] = [];
  readonly #attempts = new Map<string, number>();

  constructor(scene: Scene, faults: Faults) {
    this.#scene = scene;
    this.#faults = faults;
  }

  async run(choice: Choice): Promise<void> {
    const { world, model } = this.#scene;
    world.load(model.steps, this);
    const looking = world.engine(model.steps);
    const engine = world.engine(
      model.steps,
      mortal(world.cluster, this.#life.signal, (sent) => this.#sent(sent)),
    );
    const expected = model.plan(choice);
    if (expected === undefined) return rejects(looking.execute(choice).done, { code: 'changed' });
    const plan = (this.#plan = await looking.plan(choice));
    this.#due = plan.steps.filter(({ does }) => does === 'run').map(({ name }) => name);
    same({ kept: plan.kept, undo: plan.undo, run: this.#due }, expected);
    const before = await looking.overview();
    this.#dryNames = model.namesWith(plan.kept);
    this.#handle = engine.execute({ ...choice, dryRun: this.#faults.isDryRun });
    const died = new Promise<'killed'>((resolve) =>
      this.#life.signal.addEventListener('abort', () => resolve('killed')),
    );
    const ended = this.#handle.done.catch(resultOf).then(({ status }) => status, unlessFailed);
    const status = await Promise.race([ended, died]);
    this.#life.abort();
    await turn();
    await turn();
    world.history.push(`  ${status}`);
    if (this.#differences.length > 0) throw this.#differences[0];
    const after = await looking.overview();
    if (this.#faults.isDryRun) return same(after, before);
    await this.#follow(
      after.completed.map(({ name }) => name),
      status,
    );
    const isOutdating = model.done.slice(plan.kept).some(({ outdates }) => outdates.size > 0) && this.#hasArrived;
    if (status !== 'killed') same(status === 'refused', isOutdating && choice.changed !== 'keep');
    if (status !== 'killed' && this.#hasBegun)
      same(after.status, status === 'stuck' || status === 'refused' ? 'failed' : status);
  }

  /** A kill may come at any moment, so the model takes from the run how far it has come. All else follows from that. */
  async #follow(completed: readonly string[], status: string): Promise<void> {
    const { world, model } = this.#scene;
    const { kept = 0 } = this.#plan ?? {};
    if (completed.at(-1) === this.#returned?.step.name) this.#complete();
    if (!this.#hasArrived) model.undo(Math.max(kept, completed.length));
    same(completed, model.completed);
    const engine = world.engine(model.steps);
    const { restore } = await engine.plan({ changed: 'keep' });
    if (restore.length === 0) model.restoreRows();
    if (!(await world.isGoingBack())) model.restoreNames();
    if (this.#isInterrupted || status === 'refused') return;
    same([model.owedRows, model.owedNames, this.#returned], [undefined, undefined, undefined]);
    if (status !== 'failed' && this.#faults.is !== 'pause') same(this.#due, []);
    same(
      status === 'completed',
      model.steps.every(({ name }) => completed.includes(name)),
    );
  }

  /** `message`: one that has arrived. */
  #sent(message?: unknown): void {
    const [event] = (message as { readonly events?: readonly RunEvent[] } | undefined)?.events ?? [];
    if (event?.is === 'status' && event.status === 'running') {
      this.#hasBegun = true;
      this.#scene.model.begin();
    }
    this.#tick();
  }

  #tick(): void {
    const { is, at } = this.#faults;
    this.#ticks += 1;
    if (this.#ticks !== at || is === 'none' || this.#life.signal.aborted) return;
    this.#scene.world.history.push(`  ${is}`);
    this.#isInterrupted ||= is !== 'pause';
    if (is === 'kill') this.#life.abort();
    else void this.#handle?.[is]().catch(() => undefined);
  }

  /** A place at which a job may be killed, or fail. */
  #risk({ signal }: CheckpointContext, rarity: number): void {
    this.#tick();
    signal.throwIfAborted();
    const { failing } = this.#faults;
    if (failing === 0 || this.#scene.world.below(failing * rarity) > 0) return;
    this.#scene.world.history.push('  it fails');
    // Whatever undoes may leave work for the next execution.
    this.#isInterrupted ||= rarity > 1;
    throw new Error('It fails.');
  }

  #check(compare: () => void): void {
    try {
      compare();
    } catch (error) {
      this.#differences.push(error);
    }
  }

  #complete(): void {
    if (this.#returned === undefined) return;
    this.#scene.model.complete(this.#returned.step, this.#returned.mark);
    this.#returned = undefined;
    this.#due.shift();
  }

  /** The run has gone back, and has cleaned up after the last attempt. */
  #arrive(): void {
    const { model } = this.#scene;
    if (!this.#hasArrived) model.undo(this.#plan?.kept ?? 0);
    this.#hasArrived = true;
    this.#complete();
    model.restoreRows();
    model.restoreNames();
  }

  async work(name: string, ctx: CheckpointContext): Promise<void> {
    const { world, model, told } = this.#scene;
    const step = model.stepOf(name) as Step;
    const mark = world.newName(`${name}-`);
    const names = await namesIn(ctx.document);
    world.history.push(`  ${mark}`);
    ctx.document.insert(ctx.document.root, { name: mark });
    if (ctx.isDryRun) {
      this.#check(() => same([name, names], [this.#due.shift(), this.#dryNames.toSorted()]));
      this.#dryNames = [...this.#dryNames, mark];
      return;
    }
    ctx.signal.throwIfAborted();
    this.#arrive();
    const attempt = (this.#attempts.get(name) ?? 0) + 1;
    this.#attempts.set(name, attempt);
    this.#check(() => {
      same([name, told.has(name)], [this.#due[0], false]);
      ok(attempt <= ctx.attempt && ctx.attempt <= step.retry + 1);
      same({ rows: world.rows, names }, { rows: model.rows.toSorted(), names: model.names.toSorted() });
    });
    if (step.hasResource) model.owedRows = model.rows;
    this.#risk(ctx, 1);
    if (step.hasResource) world.write(mark);
    if (step.hasCompensation) told.add(name);
    this.#risk(ctx, 1);
    this.#returned = { step, mark };
  }

  makeUp(name: string, ctx: CheckpointContext): void {
    this.#scene.world.history.push(`  makes up for ${name}`);
    const { undo = [], clean = [] } = this.#plan ?? {};
    this.#check(() => ok([...undo, ...clean].includes(name) || (name === this.#due[0] && !this.#faults.isDryRun)));
    this.#risk(ctx, 4);
    this.#scene.told.delete(name);
    this.#risk(ctx, 4);
  }

  snapshot(ctx: CheckpointContext): string {
    const { world, model } = this.#scene;
    ctx.signal.throwIfAborted();
    this.#arrive();
    // Somebody writes between two attempts.
    if (world.below(4) === 0) writeRow(this.#scene);
    this.#risk(ctx, 4);
    model.owedRows = model.rows;
    return world.copy();
  }

  restore(token: string, ctx: CheckpointContext): void {
    this.#scene.world.history.push('  restores');
    this.#check(() => ok(this.#plan?.restore.length === 1 || this.#attempts.size > 0));
    this.#scene.world.empty();
    this.#risk(ctx, 4);
    this.#scene.world.fill(token);
  }
}

export function writeRow({ world, model }: Scene): void {
  const row = world.newName('customer');
  world.history.push(row);
  world.write(row);
  model.rows = [...model.rows, row];
}

export async function namesIn(document: Reader): Promise<string[]> {
  return (await document.children()).flatMap(({ name }) => (name === 'volatile' ? [] : [name])).toSorted();
}

function unlessFailed(error: unknown): 'stuck' | 'refused' {
  if (error instanceof EngineError && error.code === 'changed') return 'refused';
  if (error instanceof EngineError && error.code === 'failed') return 'stuck';
  throw error;
}
