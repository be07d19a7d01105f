import type { KeptRun } from '../src/run/kept-run.ts';
import type { LiveRun } from '../src/run/live-run.ts';
import type { RunEvent } from '../src/run/records.ts';
import { runs } from '../src/run/runs.ts';

type Handler = (run: LiveRun, args: unknown, ctx: object) => Promise<unknown> | AsyncIterable<unknown>;

/** The owner of a run, for tests that take the place of its node. */
export const { restore, apply, handlers } = runs.options as unknown as {
  readonly restore: (key: string, kept: KeptRun | undefined, ctx: { saved(): Promise<void> }) => LiveRun;
  readonly apply: (run: LiveRun, event: RunEvent) => void;
  readonly handlers: Readonly<Record<string, Handler>>;
};
