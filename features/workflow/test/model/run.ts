/** Random programs: what a user does with a run, in any order. */
import { deepStrictEqual as same, ok } from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Faults, Scene } from './execution.ts';
import { CheckedExecution, namesIn, writeRow } from './execution.ts';
import type { Choice } from './model.ts';
import { Model } from './model.ts';
import { World } from './world.ts';

type Action = (scene: Scene) => void | Promise<void>;

const calm: Faults = { is: 'none', at: 0, failing: 0, isDryRun: false };

const addStep: Action = ({ world, model }) => {
  const step = {
    ...{ name: world.newName('step'), own: 0, helper: 0, args: 0, version: undefined, retry: world.below(3) },
    ...{ hasResource: world.below(3) > 0, hasCompensation: world.below(3) === 0 },
  };
  const at = world.below(2) === 0 ? model.steps.length : world.below(model.steps.length + 1);
  world.history.push(`add at ${at}: ${JSON.stringify(step)}`);
  model.steps.splice(at, 0, step);
};

const edit: Action = ({ world, model }) => {
  const [step, part] = [world.pick(model.steps), world.pick(['own', 'helper', 'args', 'retry', 'version'] as const)];
  if (step === undefined || part === undefined) return;
  if (part === 'version') step.version = world.pick([undefined, 1, 2]);
  else step[part] = world.below(3);
  world.history.push(`edit ${step.name}: ${part} ${step[part]}`);
};

const removeStep: Action = ({ world, model }) => {
  if (model.steps.length > 3)
    world.history.push(`remove ${model.steps.splice(world.below(model.steps.length), 1)[0]?.name}`);
};

const update: Action = async ({ world, model }) => {
  const name = world.newName('update');
  world.history.push(name);
  await world.engine([]).document.update((change) => void change.insert(change.root, { name }));
  model.update(name);
};

const accept: Action = async ({ world, model }) => {
  const name = world.pick(model.completed.filter((each) => model.stepOf(each) !== undefined));
  if (name === undefined) return;
  world.history.push(`accept ${name}`);
  await world.engine(model.steps).accept(name);
  model.accept(name);
};

/** The user finishes the next checkpoint by hand. */
const markDone: Action = async ({ world, model, told }) => {
  const step = model.steps.find(({ name }) => !model.completed.includes(name));
  const engine = world.engine(model.steps);
  const { clean } = await engine.plan({ changed: 'keep' });
  if (step === undefined || model.owedNames !== undefined || clean.some((name) => name !== step.name)) return;
  world.history.push(`mark ${step.name} as done`);
  await engine.markDone(step.name);
  if (step.hasCompensation) told.add(step.name);
  model.complete(step);
  model.rows = world.rows;
};

const restart: Action = ({ world }) => {
  world.history.push('the owner starts again');
  world.cluster.restart(world.below(2) === 0);
};

function choose({ world, model }: Scene): Choice {
  const changed = world.pick([undefined, undefined, 'again', 'again', 'keep', 'refuse'] as const);
  const way = world.pick(['', '', '', 'from', 'backTo']);
  const valid = model.completed.slice(0, way === 'backTo' ? undefined : model.staying(changed) + 1);
  const start = world.pick(valid.filter((name) => model.stepOf(name) !== undefined));
  const choice = { ...(changed && { changed }), ...(way && start && { [way]: start }) };
  const pauseBefore = world.pick(model.plan(choice)?.run.filter((name) => name !== start) ?? []);
  return pauseBefore !== undefined && world.below(3) === 0 ? { ...choice, pauseBefore } : choice;
}

const execute: Action = async (scene) => {
  const { world } = scene;
  const isDryRun = world.below(6) === 0;
  const is = world.pick(['none', 'none', 'kill', 'kill', 'cancel', 'pause'] as const) ?? 'none';
  const at = 2 * scene.model.steps.length + world.below(world.below(2) === 0 ? 30 : 90);
  const faults = { is, at, failing: isDryRun ? 0 : (world.pick([0, 4, 12]) ?? 0), isDryRun };
  const choice = choose(scene);
  world.history.push(`execute ${JSON.stringify({ ...choice, ...faults })}`);
  await new CheckedExecution(scene, faults).run(choice);
};

const actions: readonly Action[] = [
  ...[execute, execute, execute, execute, execute, writeRow, writeRow, update, update],
  ...[addStep, edit, edit, removeStep, accept, markDone, restart],
];

async function compare(scene: Scene): Promise<void> {
  const { world, model, told } = scene;
  world.load(model.steps, new CheckedExecution(scene, calm));
  const engine = world.engine(model.steps);
  const { restore, clean } = await engine.plan({ changed: 'keep' });
  same(await namesIn(engine.document), model.names.toSorted());
  // Nothing that others write is lost unless the plan says so.
  same(restore.length > 0, model.owedRows !== undefined);
  if (restore.length === 0) same(world.rows, model.rows.toSorted());
  for (const { step } of model.done) same(told.has(step.name), step.hasCompensation);
  for (const name of told) ok(model.completed.includes(name) || clean.includes(name), `nobody makes up for ${name}`);
}

/** Runs the program of a seed. Returns its calls up to the first difference from the model, if there is one. */
export async function differenceOf(seed: number): Promise<string | undefined> {
  const dir = mkdtempSync(join(tmpdir(), 'muster-runs-'));
  const scene = { world: new World(seed, dir), model: new Model(), told: new Set<string>() };
  const { world, model } = scene;
  let timer: NodeJS.Timeout | undefined;
  const play = async (): Promise<void> => {
    const program = Array.from({ length: 10 + world.below(40) }, () => world.pick(actions) ?? execute);
    for (const action of [addStep, addStep, addStep, ...program]) {
      await action(scene);
      await compare(scene);
    }
    // No run is ever stuck.
    world.history.push('execute');
    do await new CheckedExecution(scene, calm).run({ changed: 'again' });
    while (model.staying('again') < model.done.length);
    await compare(scene);
    same(model.completed.toSorted(), model.steps.map(({ name }) => name).toSorted());
  };
  try {
    await Promise.race([
      play(),
      new Promise((_, reject) => (timer = setTimeout(reject, 300_000, new Error('It hangs.')))),
    ]);
    return undefined;
  } catch (error) {
    return [...world.history, error instanceof Error ? error.stack : String(error)].join('\n');
  } finally {
    clearTimeout(timer);
    rmSync(dir, { recursive: true, force: true });
  }
}
