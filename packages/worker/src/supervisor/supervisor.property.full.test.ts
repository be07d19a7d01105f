import { rounds } from '@muster/rexi/testing';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Fate, Kind, Plant, Scene, Step } from '../../test/supervisor-world.ts';
import { SupervisorWorld } from '../../test/supervisor-world.ts';
import type { AutoShutdown, RestartPolicy, Shutdown, Strategy } from './spec.ts';

const strategies = ['one-for-one', 'one-for-all', 'rest-for-one', 'dynamic'] as const;

/** Times are few and small, so that events often coincide. */
const kindFor = (autoShutdown: AutoShutdown): fc.Arbitrary<Kind> =>
  fc
    .record({
      restart: fc.constantFrom<RestartPolicy>('permanent', 'permanent', 'transient', 'temporary'),
      shutdown: fc.constantFrom<Shutdown>(0, 10, 100, 'infinity', 'kill'),
      startMs: fc.constantFrom<number | 'infinity'>(10, 100, 1_000, 'infinity'),
      significant: fc.boolean(),
    })
    .map((kind) => ({
      ...kind,
      significant: kind.significant && kind.restart !== 'permanent' && autoShutdown !== 'never',
    }));

const which = fc.nat(20);
const stepFor = (kind: fc.Arbitrary<Kind>): fc.Arbitrary<Step> =>
  fc.oneof(
    { weight: 14, arbitrary: fc.record({ do: fc.constant('come-up' as const), which }) },
    { weight: 8, arbitrary: fc.record({ do: fc.constant('crash' as const), which }) },
    { weight: 5, arbitrary: fc.record({ do: fc.constantFrom<Fate>('finish', 'fail-start', 'stopped'), which }) },
    { weight: 1, arbitrary: fc.record({ do: fc.constant('refuse' as const), which }) },
    { weight: 3, arbitrary: fc.record({ do: fc.constantFrom('stop', 'start', 'remove'), which }) },
    { weight: 1, arbitrary: fc.record({ do: fc.constant('add' as const), kind }) },
    {
      weight: 8,
      arbitrary: fc.record({ do: fc.constant('pass' as const), ms: fc.constantFrom(0, 1, 9, 10, 90, 1_000) }),
    },
  );

const sceneFor = (strategy: Strategy): fc.Arbitrary<Scene> =>
  fc.constantFrom<AutoShutdown>('never', 'never', 'any-significant', 'all-significant').chain((autoShutdown) => {
    const kind = kindFor(autoShutdown);
    const step = stepFor(kind);
    return fc.record({
      rules: fc.record({
        strategy: fc.constant(strategy),
        autoShutdown: fc.constant(autoShutdown),
        intensity: fc.record({
          maxRestarts: fc.constantFrom(0, 1, 2, 5, 100),
          withinMs: fc.constantFrom(10, 100, 1_000),
        }),
        backoff: fc.constantFrom(
          undefined,
          { firstMs: 10, mostMs: 10 },
          { firstMs: 9, mostMs: 100, jitter: 0 },
          { firstMs: 10, mostMs: 1_000, jitter: 0.5 },
        ),
        killMs: fc.constantFrom(0, 10, 500),
      }),
      kinds: fc.array(kind, { maxLength: 5 }),
      // The first children start successfully more often than by chance.
      steps: fc
        .tuple(
          fc.integer({ min: 0, max: 5 }),
          fc.array(step, { maxLength: 60, size: 'max' }),
          fc.option(fc.constantFrom('close' as const, 'abort' as const), { freq: 3 }),
          fc.array(step, { maxLength: 10 }),
        )
        .map(([ups, before, end, after]): Step[] => [
          ...Array.from({ length: ups }, (): Step => ({ do: 'come-up', which: 0 })),
          ...before,
          ...(end === null ? [] : [{ do: end }]),
          ...after,
        ]),
    });
  });

function play(scene: Scene, plant?: Plant): readonly string[] {
  const world = new SupervisorWorld(scene, plant);
  for (const step of scene.steps) {
    if (world.model.broken.size > 0) break;
    world.take(step);
  }
  if (world.model.broken.size === 0) world.end();
  return [...world.model.broken];
}

/**
 * `SUPERVISOR_SEED` repeats a run, e.g. a failed one. fast-check prints seed and path of the shortest counterexample.
 */
const seed = process.env['SUPERVISOR_SEED'];
const options = seed === undefined ? {} : { seed: Number(seed) };

it.each(strategies)(
  'Order, times and counts are correct, whatever children do: %s',
  (strategy) => {
    fc.assert(
      fc.property(sceneFor(strategy), (scene) => {
        expect(play(scene)).toEqual([]);
      }),
      { ...options, numRuns: rounds(500, 150) },
    );
  },
  120_000,
);

/** Bugs between the core and its environment. Each must be found within the same number of scenes as above. */
const plants: Readonly<Record<string, Plant>> = {
  'it allows one restart too many': {
    rules: ({ intensity = { maxRestarts: 1, withinMs: 5_000 }, ...rules }) => ({
      ...rules,
      intensity: { ...intensity, maxRestarts: intensity.maxRestarts + 1 },
    }),
  },
  'it treats rest-for-one like one-for-one': {
    rules: (rules) => (rules.strategy === 'rest-for-one' ? { ...rules, strategy: 'one-for-one' } : rules),
  },
  'it starts its children in reverse order': {
    rules: ({ children = [], ...rules }) => ({ ...rules, children: children.toReversed() }),
  },
  'it does not wait between restarts': { rules: (rules) => ({ ...rules, backoff: undefined }) },
  'it ignores significant children': { rules: (rules) => ({ ...rules, autoShutdown: 'never' }) },
  'it waits longer for killed children': { rules: (rules) => ({ ...rules, killMs: (rules.killMs ?? 0) + 1 }) },
  'it restarts temporary children': {
    spec: (spec) => (spec.restart === 'temporary' ? { ...spec, restart: 'transient' } : spec),
  },
  'it restarts children that ended normally': {
    spec: (spec) => (spec.restart === 'transient' ? { ...spec, restart: 'permanent' } : spec),
  },
  'it gives a child one millisecond too much': {
    spec: (spec) => (typeof spec.shutdown === 'number' ? { ...spec, shutdown: spec.shutdown + 1 } : spec),
  },
  'it waits for a start without a limit': { spec: (spec) => ({ ...spec, startMs: 'infinity' }) },
  'it misses the end of a child while another one is stopping': {
    hears: ({ type }, core) => type !== 'ended' || !core.which().some(({ state }) => state === 'stopping'),
  },
  'it does not stop a child that started too late': {
    hears: ({ type }, core) => type !== 'started' || !core.which().some(({ state }) => state === 'stopping'),
  },
  'it stops two children at a time': {
    effects: (effects, core) => {
      const other = core.which().find(({ state }) => state === 'running');
      const run = effects.some((effect) => effect.do === 'stop') && other && core.runOf(other.id);
      return run === undefined || run === false ? effects : [...effects, { do: 'stop', run }];
    },
  },
  'it does not report its end': { effects: (effects) => effects.filter((effect) => effect.do !== 'end') },
};

it.each(Object.entries(plants))('The property fails if %s', (_defect, plant) => {
  const scenes = fc.oneof(...strategies.map((strategy) => sceneFor(strategy)));
  const { failed } = fc.check(
    fc.property(scenes, (scene) => play(scene, plant).length === 0),
    { ...options, numRuns: 10_000, endOnFailure: true },
  );
  expect(failed).toBe(true);
});
