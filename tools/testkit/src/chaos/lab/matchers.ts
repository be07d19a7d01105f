import type { ChaosLab, Within } from './chaos-lab.ts';

interface Verdict {
  readonly pass: boolean;
  readonly message: () => string;
}

/** Matchers for `expect.extend(chaosMatchers)` of vitest or jest. */
export const chaosMatchers = {
  /** `await expect(lab).toLeaveNoOrphans({ within: 1000 })`: see `ChaosLab.expectNoOrphans`. */
  async toLeaveNoOrphans(lab: ChaosLab, options: Within): Promise<Verdict> {
    try {
      const ms = await lab.expectNoOrphans(options);
      return {
        pass: true,
        message: () => `Expected orphans, but all jobs had ended after ${Math.round(ms)} ms.`,
      };
    } catch (error) {
      return { pass: false, message: () => (error as Error).message };
    }
  },
};

/** Extends the type of `expect`: `declare module 'vitest' { interface Matchers<T> extends ChaosMatchers<T> {} }`. */
export interface ChaosMatchers<R = unknown> {
  /** Checks that there are no orphans `within` milliseconds after the latest fault. */
  toLeaveNoOrphans(options: Within): Promise<R>;
}
