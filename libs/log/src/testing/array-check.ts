// A model-based test for the log suite: compares a log with an array under random operations.
import assert from 'node:assert/strict';
import type { Log } from '../log.ts';

/** The expected content of a log: the value at each position, and up to where it was trimmed. */
interface Model {
  readonly values: string[];
  trimmed: number;
}

/** Runs random operations on two handles of one log, and compares each with an array as the model. */
export async function agreesWithArray(logs: readonly [Log, Log], seed: number): Promise<void> {
  const random = randomOf(seed);
  const model: Model = { values: [], trimmed: 0 };
  for (let step = 0; step < 60; step += 1) {
    const log = logs[random(2)] as Log;
    const choice = random(10);
    if (choice < 6) await append(log, model, random);
    else if (choice < 7) {
      const upTo = random(model.values.length + 2);
      await log.trim(upTo);
      model.trimmed = Math.max(model.trimmed, Math.min(upTo, model.values.length - 1));
    } else await read(log, model, random(model.values.length + 1));
  }
}

async function append(log: Log, { values }: Model, random: (below: number) => number): Promise<void> {
  const more = Array.from({ length: 1 + random(3) }, () => String(random(1_000)));
  const after = [undefined, values.length, values.length, random(values.length + 3)][random(4)];
  const appending = log.append(
    more.map((text) => Buffer.from(text)),
    { after },
  );
  if (after !== undefined && after !== values.length) return assert.rejects(appending, { code: 'conflict' });
  values.push(...more);
  assert.equal(await appending, values.length);
}

/** Compares a read with the model. Trimmed entries may remain if they were appended together with later ones. */
async function read(log: Log, { values, trimmed }: Model, after: number): Promise<void> {
  assert.equal(await log.end(), values.length);
  const found: string[] = [];
  try {
    for await (const { position, value } of log.read({ after })) {
      assert.equal(position, after + found.length + 1);
      found.push(Buffer.from(value).toString());
    }
  } catch (error) {
    assert.ok(after < trimmed, `nothing behind ${after} was trimmed: ${String(error)}`);
    return assert.equal((error as { code?: unknown }).code, 'trimmed');
  }
  assert.deepEqual(found, values.slice(after));
}

/** Whole numbers below a bound, the same for each seed. */
function randomOf(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}
