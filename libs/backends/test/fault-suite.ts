/* oxlint-disable vitest/no-standalone-expect -- tests call these methods */
import { expect, onTestFinished } from 'vitest';

/** A feature, reduced to what all have in common. */
export interface Subject {
  /** Resolves when the feature has acknowledged item `n`. */
  write(n: number): Promise<unknown>;
  /** The items that are there. One that gets them only over time waits a while for the `expected` ones. */
  read(expected: readonly number[]): Promise<readonly number[]>;
  close(): Promise<unknown>;
}

/** How to open each feature, by its name in failures. */
export type Subjects = Readonly<Record<string, () => Promise<Subject>>>;

interface Tried {
  readonly name: string;
  readonly subject: Subject;
  acknowledged: number[];
  next: number;
}

/** Milliseconds in which every call must have ended, and in which a feature must work again. Wide, for busy machines. */
const bound = 30_000;
const pollMs = 25;

/**
 * The behaviours that every feature shows on every server, whatever fails. A scenario opens its subjects, makes servers
 * fail, and says what it expects. All subjects go through each step side by side, and are closed when the test ends.
 */
export class FaultSuite {
  readonly #all: readonly Tried[];

  private constructor(all: readonly Tried[]) {
    this.#all = all;
  }

  static async open(subjects: Subjects): Promise<FaultSuite> {
    const opening = Object.entries(subjects).map(async ([name, open]) => {
      const subject = await ending(`opening the ${name}`, open());
      return { name, subject, acknowledged: [], next: 1 };
    });
    onTestFinished(async () => {
      await Promise.allSettled(opening.map(async (each) => (await each).subject.close()));
    });
    return new FaultSuite(await Promise.all(opening));
  }

  /** Some of the subjects, with what they have acknowledged. */
  only(...names: readonly string[]): FaultSuite {
    return new FaultSuite(this.#all.filter(({ name }) => names.includes(name)));
  }

  /** Each of this many writes is acknowledged. */
  expectWrites(count = 3): Promise<void> {
    return this.#each(async (tried) => {
      for (let n = 0; n < count; n += 1) expect(await write(tried), tried.name).toBeUndefined();
    });
  }

  /** A write fails with an error of Muster that names the cause. Up to `after` writes may be acknowledged before. */
  expectRefusal(cause: RegExp, after = 0): Promise<void> {
    return this.#each(async (tried) => {
      let failure = await write(tried);
      for (let n = 0; n < after && failure === undefined; n += 1) failure = await write(tried);
      const named = { code: expect.any(String) as string, message: expect.stringMatching(cause) as string };
      expect({ code: (failure as { code?: unknown })?.code, message: failure?.message }, tried.name).toEqual(named);
    });
  }

  /** No write is acknowledged, and the errors name the cause as soon as the connection is back. */
  expectLastingRefusal(cause: RegExp): Promise<void> {
    return this.#each((tried) =>
      eventually(`the ${tried.name} does not name the cause`, async () => {
        const failure = await write(tried);
        expect(failure, tried.name).toBeDefined();
        return cause.test(failure?.message ?? '') ? undefined : failure;
      }),
    );
  }

  /** Writes go on while `fault` runs. They may fail, but each one ends. */
  async writeDuring(fault: () => Promise<unknown>): Promise<void> {
    const state = { isOver: false };
    const writing = this.#each(async (tried) => {
      while (!state.isOver) await write(tried).then(rest);
    });
    await Promise.all([writing, fault().finally(() => (state.isOver = true))]);
  }

  /** The same objects write again by themselves, and everything that they have acknowledged is there. */
  async expectRecovery(): Promise<void> {
    await this.#each((tried) => eventually(`the ${tried.name} does not write again`, () => write(tried)));
    await this.expectNothingLost();
  }

  /** @param ms the time for one read of everything */
  expectNothingLost(ms: number = bound): Promise<void> {
    return this.#each(async ({ name, subject, acknowledged }) => {
      let found = new Set<number>();
      const read = async (): Promise<void> => void (found = new Set(await subject.read(acknowledged)));
      await eventually(`the ${name} does not read`, () => outcomeOf(`a read of the ${name}`, read(), ms));
      const lost = acknowledged.filter((n) => !found.has(n));
      expect(lost, `what the ${name} has lost`).toEqual([]);
    });
  }

  /** The server has lost its data, and the options did not promise otherwise. */
  forget(): void {
    for (const tried of this.#all) tried.acknowledged = [];
  }

  async #each(step: (tried: Tried) => Promise<void>): Promise<void> {
    await Promise.all(this.#all.map(step));
  }
}

/** Undefined: it was acknowledged. */
async function write(tried: Tried): Promise<Error | undefined> {
  const n = tried.next;
  tried.next += 1;
  const failure = await outcomeOf(`a write of the ${tried.name}`, tried.subject.write(n));
  if (failure === undefined) tried.acknowledged.push(n);
  return failure;
}

/** The error of a call, if any. @throws if it does not end */
function outcomeOf(what: string, call: Promise<unknown>, ms = bound): Promise<Error | undefined> {
  const outcome = call.then(
    () => undefined,
    (error: unknown) => error as Error,
  );
  return ending(what, outcome, ms);
}

function ending<T>(what: string, call: Promise<T>, ms = bound): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`After ${ms} ms, ${what} has not ended.`)), ms);
    void call.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

async function eventually(complaint: string, attempt: () => Promise<Error | undefined>): Promise<void> {
  const end = Date.now() + bound;
  for (let cause = await attempt(); cause !== undefined; cause = await attempt()) {
    if (Date.now() > end) throw new Error(`After ${bound} ms, ${complaint}: ${cause.message}`, { cause });
    await rest();
  }
}

function rest(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, pollMs));
}
