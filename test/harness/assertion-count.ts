/** Counts the assertions of this process, from the first import on. */
import assert from 'node:assert';
import { chai } from 'vitest';

let count = 0;

export const assertionCount = (): number => count;
export const countAssertion = (): void => void (count += 1);

/** A wait is an assertion if a test asks for it, and not if the harness does, as for the start of a node. */
export function countWait(): void {
  const [, _here, _wait, caller = ''] = new Error().stack?.split('\n') ?? [];
  if (/\.(?:e2e|long)\.ts\b/.test(caller)) countAssertion();
}

/** A wrapper would stand in the place that a failure names, so the reading of a method counts. */
export function countUses(owner: object, name: string): void {
  const method: unknown = Reflect.get(owner, name);
  Object.defineProperty(owner, name, { get: () => (countAssertion(), method) });
}

// `expect` calls the first unless a concurrent test has just ended, and most matchers call the second.
for (const name of ['withTest', 'assert']) countUses(chai.Assertion.prototype, name);
for (const owner of [assert, assert.strict])
  for (const name of Object.keys(owner))
    if (/^(?:ok|.*[eE]qual|.*[mM]atch|throws|rejects)$/.test(name)) countUses(owner, name);
