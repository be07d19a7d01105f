import type { Actor, MessageContext } from '@muster/worker/jobs';
import { actor } from '@muster/worker/jobs';
import type { Draft } from '../document/owner.ts';
import type { Question } from '../document/queries.ts';
import type { LineFilter, LogLine } from './lines.ts';
import { linesAtOnce } from './lines.ts';
import type { Order, RunView } from './live-run.ts';
import { LiveRun } from './live-run.ts';
import { reply } from './reply.ts';
import type { CompletedStep, KeptRun, ListedRun, RunEvent } from './run-state.ts';

/** The arguments of `complete`. */
export interface Completion {
  readonly fence: number;
  readonly draft: Draft;
  readonly step: Omit<CompletedStep, 'revision'>;
  readonly lines: readonly LogLine[];
}

export interface Holding {
  /** A process and its machine, for people. */
  readonly by: string;
  /** Of a process that had the run before its owner was lost. */
  readonly fence?: number | undefined;
  readonly isForced?: boolean | undefined;
}

type Context = MessageContext<RunEvent>;

/**
 * The owners of runs: each has a document, what is completed, and the log. Export it from your jobs module.
 * @example
 * export { runs } from 'muster/engine/jobs';
 */
export const runs: Actor = actor({
  // Its process does not count among the executors of its node, which the jobs need.
  ...{ [Symbol.for('muster.actor.own')]: true },
  durable: true,
  isolation: 'shared',
  throws: 'reply',
  concurrent: ['ask', 'askInRows', 'watch', 'hold', 'report', 'overview', 'follow', 'lines', 'tail'],
  init: (key) => new LiveRun(key),
  apply: (run: LiveRun, event: RunEvent) => run.apply(event),
  snapshot: (run) => run.state.keep(),
  restore: (key, kept: KeptRun) => new LiveRun(key, kept),
  handlers: {
    ask: async ({ state }: LiveRun, { question, draft }: { question: Question; draft?: Draft }) =>
      reply(() => state.document.ask(question, draft)),

    /** For a list that no message can carry. The first row has the revision, and each further one an item. */
    async *askInRows({ state }: LiveRun, { question, draft }: { question: Question; draft?: Draft }) {
      const answer = reply(() => state.document.ask(question, draft));
      if (answer.is !== 'value') return void (yield answer);
      yield { is: 'value', value: answer.value.revision };
      for (const value of answer.value.value as unknown[]) yield { is: 'value', value };
    },

    commit: async ({ state }: LiveRun, { draft }: { draft: Draft }, ctx: Context) =>
      reply(() => {
        const event = state.document.merge(draft);
        if (event !== undefined) ctx.record({ is: 'document', event });
        return state.document.committed(draft.id);
      }),

    abort: async ({ state }: LiveRun, draft: string) => reply(() => state.document.abort(draft)),

    /** `inRows`: each change of a step has a row of its own, before the step. Earlier builds neither ask for that nor do it. */
    async *watch(
      { state }: LiveRun,
      { after, inRows = false }: { after?: number; inRows?: boolean },
      { signal }: Context,
    ) {
      const changes = state.document.watch(after, signal);
      for (;;) {
        // Errors of the generator are errors of the caller.
        const next = await changes.next().then(
          (step) => reply(() => step),
          (error: unknown) =>
            reply((): never => {
              throw error;
            }),
        );
        if (next.is !== 'value') return void (yield next);
        if (next.value.done === true) return;
        const step = next.value.value;
        if (inRows) for (const value of step.changes) yield { is: 'value', value };
        yield { is: 'value', value: inRows ? { ...step, changes: [] } : step };
      }
    },

    complete: async ({ state }: LiveRun, { fence, draft, step, lines }: Completion, ctx: Context) =>
      reply(() => {
        const events = state.complete(fence, draft, step);
        if (events.length > 0) ctx.record(...events, { is: 'lines', lines });
      }),

    /** Records events for the process that executes the run. */
    note: async ({ state }: LiveRun, { fence, events }: { fence: number; events: RunEvent[] }, ctx: Context) =>
      reply(() => {
        state.check(fence);
        ctx.record(...events);
      }),

    async *hold(run: LiveRun, { by, fence, isForced = false }: Holding, ctx: Context) {
      const isBack = fence !== undefined && fence === run.state.fence;
      const held = reply(() => {
        if (fence !== undefined) run.state.check(fence);
        return run.hold(isForced || isBack, () => {
          if (!isBack) ctx.record({ is: 'owned', by });
        });
      });
      if (held.is !== 'value') return void (yield held);
      yield { is: 'value', value: run.taken() };
      for await (const order of held.value(ctx.signal)) yield { is: 'value', value: order };
    },

    report: async (run: LiveRun, { fence, view }: { fence: number; view: RunView }) =>
      reply(() => run.report(fence, view)),

    order: async (run: LiveRun, order: Order) => reply(() => run.order(order)),

    overview: async (run: LiveRun) => reply(() => run.overview()),

    async *follow(run: LiveRun, _: undefined, { signal }: Context) {
      while (!signal.aborted) {
        yield reply(() => run.overview());
        await run.wakeUp.next(signal);
      }
    },

    lines: async ({ state }: LiveRun, filter: LineFilter) => reply(() => state.lines.read(filter)),

    async *tail({ state, wakeUp }: LiveRun, filter: LineFilter, { signal }: Context) {
      let { after = 0 } = filter;
      while (!signal.aborted) {
        const found = state.lines.read({ ...filter, after });
        const lines = found.slice(0, linesAtOnce(found));
        after = lines.at(-1)?.position ?? state.lines.end;
        if (lines.length > 0) yield reply(() => lines);
        else await wakeUp.next(signal);
      }
    },

    /** Of the run that lists the others. */
    list: async (_run: LiveRun, run: ListedRun, ctx: Context) => reply(() => ctx.record({ is: 'listed', run })),
    runs: async ({ state }: LiveRun) => reply(() => [...state.runs.values()]),
  },
}) as unknown as Actor; // its messages are the engine's own
