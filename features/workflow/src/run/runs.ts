/**
 * `runs`, the durable actor that owns each workflow run: its document, its completed checkpoints, its log and its lock.
 *
 * The handlers serve the document (`ask`, `commit`, `watch`), the executing process (`hold`, `note`, `complete`), and
 * observers (`overview`, `follow`, `lines`, `order`). One extra instance keeps the list of all runs. The state is in
 * `LiveRun`, and `OwnerClient` is the client.
 */
import { onAbort, systemClock, wallClock } from '@muster/base';
import type { Actor, MessageContext } from '@muster/actor';
import { keepsShortLog, ownActor } from '@muster/actor/builtin';
import { isDeepStrictEqual } from 'node:util';
import type { Draft } from '../document/owner.ts';
import type { Question } from '../document/queries.ts';
import type { KeptRun } from './kept-run.ts';
import type { LineFilter, LogLine } from './lines.ts';
import { linesAtOnce } from './lines.ts';
import type { RunView, Taken, FencingToken } from './live-run.ts';
import { LiveRun } from './live-run.ts';
import { doubt, hasEnded, hasFallenSilent, newRunId, returnMs } from './presence.ts';
import type { Reply } from './reply.ts';
import { reply } from './reply.ts';
import { rowsOf } from './rows.ts';
import type { CompletedStep, ListedRun, Command, RunEvent } from './records.ts';

/** The arguments of `complete`. */
export interface Completion extends FencingToken {
  readonly draft: Draft;
  readonly step: Omit<CompletedStep, 'revision'>;
  readonly lines: readonly LogLine[];
  /** For the last checkpoint: the run's final status and report, so that one append does for all. An owner of 0.6 ignores it. */
  readonly end?: { readonly event: RunEvent; readonly view: RunView } | undefined;
}

/** The beginning of a new run. By the `id` that it gives the run, a process knows its own opening without an answer. */
export interface Opening {
  readonly id: string;
  readonly event: RunEvent & { readonly is: 'status'; readonly listed: ListedRun };
}

export interface Holding {
  /** A process and its machine, for people. */
  readonly by: string;
  /** The fence of a process that had the run before its owner was lost. */
  readonly fence?: number | undefined;
  /** With a fence, the id of that run. Without one, the id that a new run gets. */
  readonly id?: string | undefined;
  readonly isForced?: boolean | undefined;
  /** Although it is forced, the owner first waits for the process that had the run. */
  readonly waits?: boolean | undefined;
  readonly isDryRun: boolean;
  /** The first event of the execution if the run is new, so that one append does for both. An owner of 0.6 ignores it. */
  readonly opening?: RunEvent | undefined;
  /** An owner of 0.6 answers in rows only if it is asked to. */
  readonly inRows: true;
}

type Context = MessageContext<RunEvent>;

function recorded(ctx: Context, decide: () => readonly RunEvent[]): Reply {
  return reply(() => {
    const events = decide();
    if (events.length > 0) ctx.record(...events);
    return events.length;
  });
}

/** Gives the process that had the run time to come to this owner. */
async function untilBack(run: LiveRun, signal: AbortSignal): Promise<void> {
  const wait = { isOver: false };
  const timer = systemClock.after(returnMs, () => ((wait.isOver = true), run.wakeUp.all()));
  run.successors += 1;
  while (run.mayBeHeldElsewhere && !wait.isOver && !signal.aborted) await run.wakeUp.next(signal);
  run.successors -= 1;
  timer.cancel();
}

interface Watching {
  readonly after?: number;
}

async function* changesOf({ state }: LiveRun, { after }: Watching, signal: AbortSignal): AsyncGenerator {
  const { revision } = state.document;
  const changes = state.document.watch(after ?? revision, signal);
  if (after === undefined) yield { is: 'value', value: revision };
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
    for (const value of step.changes) yield { is: 'value', value };
    yield { is: 'value', value: { ...step, changes: [] } };
  }
}

async function* overviewsOf(run: LiveRun, inRows: boolean, ctx: Context): AsyncGenerator {
  await ctx.saved();
  while (!ctx.signal.aborted) {
    const { count } = run.wakeUp;
    yield* inRows ? rowsOf(run.overview()) : [reply(() => run.overview())];
    if (count === run.wakeUp.count) await run.wakeUp.next(ctx.signal);
  }
}

/**
 * The owners of runs: each has a document, what is completed, and the log. Export it from your jobs module.
 * @example
 * export { runs } from 'muster/engine/jobs';
 */
export const runs: Actor = ownActor({
  isolation: 'shared',
  throws: 'reply',
  [keepsShortLog]: true,
  logChecks: {
    ...{ ask: 'recent', overview: 'recent', facts: 'recent', lines: 'recent', runs: 'recent' },
    // These concern only what this activation has in memory, or end it.
    ...{ rehearse: 'none', abort: 'none', report: 'none', remove: 'none' },
  },
  concurrent: [
    'ask',
    'askInRows',
    'watch',
    'hold',
    'report',
    'overview',
    'facts',
    'inRows',
    'follow',
    'lines',
    'tail',
    'running',
    'isInterrupted',
  ],
  init: (key: string) => new LiveRun(key),
  apply: (run: LiveRun, event: RunEvent) => run.apply(event),
  snapshot: (run: LiveRun) => run.state.keep(),
  restore: (key, kept: KeptRun) => new LiveRun(key, kept),
  handlers: {
    ask: (run: LiveRun, { question, draft }: { question: Question; draft?: Draft }) =>
      reply(() => run.documentOf(draft).ask(question, draft)),

    /** For a list that no message can carry. The first row has the revision, and each further one an item. */
    async *askInRows(run: LiveRun, { question, draft }: { question: Question; draft?: Draft }) {
      const answer = reply(() => run.documentOf(draft).ask(question, draft));
      if (answer.is !== 'value') return void (yield answer);
      yield { is: 'value', value: answer.value.revision };
      for (const value of answer.value.value as unknown[]) yield { is: 'value', value };
    },

    commit: async (run: LiveRun, { draft }: { draft: Draft }, ctx: Context) =>
      reply(() => {
        const document = run.documentOf(draft);
        const event = document.merge(draft);
        if (event !== undefined && document === run.state.document) ctx.record({ is: 'document', event });
        else if (event !== undefined) document.apply(event);
        return document.committed(draft.id);
      }),

    rehearse: async (run: LiveRun, { kept, ...token }: FencingToken & { kept: number }) =>
      reply(() => run.rehearse(token, kept)),

    abort: async ({ state }: LiveRun, draft: string) => reply(() => state.document.abort(draft)),

    /**
     * Each change of a step has a row of its own, before the step. Without `after`, the first row is the present revision, where
     * the caller resumes if it loses the stream.
     */
    async *watch(run: LiveRun, args: Watching, ctx: Context) {
      yield* changesOf(run, args, ctx.signal);
    },

    /** Answers with the checkpoints that it outdates, or with `ended`. */
    complete: async (run: LiveRun, { fence, id, draft, step, lines, end }: Completion, ctx: Context) =>
      reply(() => {
        const { state } = run;
        const events = state.complete(fence, draft, step, id);
        if (events.length > 0) ctx.record(...events, { is: 'lines', lines }, ...(end ? [end.event] : []));
        if (end !== undefined && state.status === 'completed') {
          run.report({ fence, id }, end.view);
          return 'ended';
        }
        return step.followers && state.completed.find(({ name }) => name === step.name)?.outdates;
      }),

    /** Records events for the process that executes the run. */
    note: async ({ state }: LiveRun, { fence, id, events }: FencingToken & { events: RunEvent[] }, ctx: Context) =>
      recorded(ctx, () => {
        state.check(fence, id);
        return events.flatMap((event) => state.noted(event));
      }),

    async *hold(run: LiveRun, holding: Holding, ctx: Context) {
      const { by, fence, id, isForced = false, waits = !isForced, isDryRun, opening } = holding;
      const isBack = fence !== undefined && fence === run.state.fence;
      const allowed = reply(() => {
        if (fence !== undefined) run.state.check(fence, id);
      });
      if (allowed.is !== 'value') return void (yield await ctx.saved().then(() => allowed));
      let forget: (() => void) | undefined;
      let isOpened = false;
      const noteSilence = (): void => {
        if (hasFallenSilent(ctx.signal)) run.silentUntil = systemClock.now() + returnMs;
      };
      try {
        // One that has only taken the run may still have been waiting for this one.
        const last = run.state.listed?.by ?? run.state.by;
        if (run.mayBeHeldElsewhere && !isBack && waits && by !== last && !hasEnded(last)) {
          yield doubt;
          await untilBack(run, ctx.signal);
        }
        const rows = run.hold({ isForced, isBack, isDryRun, node: ctx.node }, ctx.signal, () => {
          if (!isDryRun) forget = onAbort(ctx.signal, noteSilence);
          if (isBack) return;
          const first = run.state.id === undefined && { id: (run.state.fence === 0 && id) || newRunId() };
          const more = run.state.fence === 0 && opening !== undefined ? [opening] : [];
          ctx.record({ is: 'owned', by: isDryRun ? run.state.by : by, ...first }, ...more);
          isOpened = more.length > 0;
        });
        for await (const row of rows) {
          if (row.is !== 'value' || !('fence' in row.value)) yield row;
          else {
            const silentMs = Math.max(0, run.silentUntil - systemClock.now());
            const taken: Taken = { ...row.value, silentMs, isOpened };
            yield* rowsOf(taken);
          }
        }
      } finally {
        forget?.();
      }
    },

    /** Cancels a run that has begun with this opening, and has no later status. Answers with its entry for the list. */
    withdraw: async ({ state }: LiveRun, { id, event }: Opening, ctx: Context) =>
      reply(() => {
        if (state.id !== id || !isDeepStrictEqual(state.listed, event.listed)) return undefined;
        ctx.record({ is: 'status', status: 'cancelled', listed: { ...event.listed, status: 'cancelled' } });
        return state.listed;
      }),

    report: async (run: LiveRun, { view, ...token }: FencingToken & { view: RunView | undefined }) =>
      reply(() => run.report(token, view)),

    /** Answers with the run's entry for the list if it has cancelled an interrupted run. */
    order: async (run: LiveRun, order: Command, ctx: Context) =>
      reply(() => {
        // The stream to the process that executes the run may be lost, before or with the command.
        if (run.mayBeExecuted) ctx.record({ is: 'lines', lines: [], order });
        if (order.is === 'cancel' && run.isInterrupted) {
          ctx.record(run.state.cancelled(run.name, wallClock()));
          return run.state.listed;
        }
        run.command(order);
        return undefined;
      }),

    /** The queued job of the execution with this entry is cancelled. Answers with the present entry. */
    jobCancelled: async ({ name, state }: LiveRun, entry: ListedRun, ctx: Context) =>
      reply(() => {
        if (isDeepStrictEqual(state.listed, entry)) ctx.record(state.cancelled(name, wallClock()));
        return state.listed;
      }),

    overview: (run: LiveRun) => reply(() => run.overview()),

    facts: (run: LiveRun, _: undefined, ctx: Context) => reply(() => run.facts(ctx.node)),

    snapshots: async (run: LiveRun) => reply(() => run.snapshots()),

    /** Streams the answer of `overview`, `facts` or `snapshots`, if it is too large for one message. */
    async *inRows(run: LiveRun, handler: 'overview' | 'facts' | 'snapshots', ctx: Context) {
      yield* rowsOf(handler === 'facts' ? run.facts(ctx.node) : run[handler]());
    },

    remove: async ({ state }: LiveRun, { fence, id }: FencingToken, ctx: Context) =>
      reply(() => {
        // The message may come twice.
        if (state.fence === 0) return;
        state.check(fence, id);
        ctx.delete();
      }),

    async *follow(run: LiveRun, inRows: true | undefined, ctx: Context) {
      yield* overviewsOf(run, inRows === true, ctx);
    },

    lines: (run: LiveRun, filter: LineFilter) => reply(() => run.state.lines.read(filter)),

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

    /** `list`, `relist`, `unlist`, `runs` and `ofJobs` are for the instance that lists all runs. */
    list: async (_run: LiveRun, run: ListedRun, ctx: Context) => reply(() => ctx.record({ is: 'listed', run })),
    /** Like `list`, but only in the place of `from`, or of nothing. */
    async relist({ state }: LiveRun, { from, to }: { from?: ListedRun; to: ListedRun }, ctx: Context) {
      if (isDeepStrictEqual(state.runs.get(to.name), from)) ctx.record({ is: 'listed', run: to });
    },
    unlist: async ({ state }: LiveRun, name: string, ctx: Context) =>
      reply(() => {
        const run = state.runs.get(name);
        if (run !== undefined) ctx.record({ is: 'listed', run, isRemoved: true });
        return run !== undefined;
      }),
    runs: (run: LiveRun) => reply(() => [...run.state.runs.values()]),
    /** The runs that these jobs would continue. */
    ofJobs: ({ state }: LiveRun, { queue, ids }: { queue: string; ids: readonly string[] }) => {
      const wanted = new Set(ids);
      return [...state.runs.values()].filter(
        ({ status, job }) =>
          status !== 'completed' && status !== 'cancelled' && job?.queue === queue && wanted.has(job.id),
      );
    },

    /** With these two, a service finds the runs that nobody continues. The first is for the list. */
    running: (run: LiveRun) => [...run.state.runs.values()].filter(({ status }) => status === 'running'),
    isInterrupted: (run: LiveRun) => run.isInterrupted,
  },
}) as Actor; // its messages are the engine's own
