import type { MakeBench, TestFunctions } from './link-bench.ts';
import { endsSuite } from './link-ends.ts';
import { framesSuite, pressureSuite } from './link-frames.ts';
import { forgerySuite, handshakeSuite } from './link-handshake.ts';

/**
 * The requirements for every transport. Call it in a test file with the functions of your test runner:
 *
 *     linkSuite('my transport', () => myBench(), { describe, it, expect });
 *
 * `makeBench` is called once per test, and creates a separate network.
 */
export function linkSuite(name: string, makeBench: MakeBench, words: TestFunctions): void {
  words.describe(`${name} as a transport`, () => {
    framesSuite(makeBench, words);
    pressureSuite(makeBench, words);
    endsSuite(makeBench, words);
    handshakeSuite(makeBench, words);
    forgerySuite(makeBench, words);
  });
}
