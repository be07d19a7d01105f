import { describe, expect, it } from 'vitest';
import { Random } from '../simulation/random.ts';
import type { Difference } from './comparison.ts';
import { compareWorlds } from './comparison.ts';
import { drawProgram } from './draw.ts';
import * as jobs from './jobs.ts';
import { ModelStores } from './stores.ts';
import { MeasuringWorld } from './measuring-world.ts';
import { StuckDetector } from './outcome.ts';
import { plantedMistakes } from './planted.ts';
import type { Program } from './program.ts';
import { reduceProgram } from './reduce-program.ts';
import type { World } from './world.ts';

const layout = { nodes: ['n1', 'n2'], shards: ['0', '1', '2', '3'] };
const sound = (world: World): World => world;

/** Compares plain JavaScript with plain JavaScript that makes a mistake. */
function compare(program: Program, mistake: (world: World) => World): Promise<Difference | undefined> {
  const scene = (world: World) => ({
    world,
    stores: new ModelStores(),
    stuckDetector: new StuckDetector(10_000),
    name: 'test',
  });
  return compareWorlds(
    program,
    scene(new MeasuringWorld(jobs, layout)),
    scene(mistake(new MeasuringWorld(jobs, layout))),
  );
}

describe('a tester that compares two worlds', { timeout: 120_000 }, () => {
  it('finds no difference between equal worlds', async () => {
    for (let seed = 1; seed <= 12; seed += 1)
      expect(await compare(drawProgram(new Random(seed)), sound), `seed ${seed}`).toBeUndefined();
  });

  it.each(Object.entries(plantedMistakes))('notices that a cluster %s, and reduces the program', async (_, mistake) => {
    for (let seed = 1; seed <= 200; seed += 1) {
      const program = drawProgram(new Random(seed), ['read']);
      if ((await compare(program, mistake)) === undefined) continue;
      const smallest = await reduceProgram(program, async (less) => (await compare(less, mistake)) !== undefined);
      expect(await compare(smallest, mistake)).toBeDefined();
      expect(smallest.actions).toHaveLength(1);
      expect(JSON.stringify(smallest).length).toBeLessThan(400);
      return;
    }
    expect.unreachable('no program has shown the mistake');
  });
});
