/** A test that may be skipped where `CI` is set. */
interface Skip {
  readonly file: string;
  /** A part of its name. */
  readonly test: string;
  readonly reason: string;
}

/** Any other skip fails the run there. */
export const skips: readonly Skip[] = [
  {
    file: 'test/behaviour/imprint.e2e.ts',
    test: 'when it is TypeScript',
    reason: 'Node 20 cannot run TypeScript; CI runs this test on the newest Node',
  },
  {
    file: 'test/behaviour/command.e2e.ts',
    test: 'that is a TypeScript file, on a Node that cannot run it',
    reason: 'newer versions of Node run TypeScript; CI runs this test on Node 20',
  },
  {
    file: 'test/behaviour/executor.e2e.ts',
    test: 'jobs in TypeScript that Node cannot run',
    reason: 'newer versions of Node run TypeScript; CI runs this test on Node 20',
  },
];

/** Whether tests must be skipped, since there is a reason. The end of the run repeats it, so it says what to do. */
export function skipsFor(reason: string | false | undefined): boolean {
  if (typeof reason !== 'string') return false;
  console.warn(`${reason} Tests that need it are skipped.`);
  return true;
}
