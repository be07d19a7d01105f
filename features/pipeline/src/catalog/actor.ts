// Declares the catalog of a pipeline as a built-in durable actor. Its handlers pass the clients' calls to
// `CatalogServer`, and its events are applied by `Catalog`.

import { onAbort, systemClock, wallClock } from '@muster/base';
import { ownActor } from '@muster/actor/builtin';
import type { Actor, ActorContext, MessageContext } from '@muster/actor';
import { Catalog, type LoggedCall } from './catalog.ts';
import { hideCatalog, showCatalog } from './catalog-metrics.ts';
import { CatalogServer, type Record } from './catalog-server.ts';
import type { OpOutcome, Change } from './ops.ts';
import { restoreInto, snapshotOf, type StoredCatalog } from './snapshot.ts';

/** The state of the actor: the catalog, and the callers that wait for it. */
interface State {
  readonly catalog: Catalog;
  readonly server: CatalogServer;
  /** The answers to the entry that was applied last. */
  answers: OpOutcome<Change>[];
  /** Starts the timer that checks for expired leases. Undefined: it runs. */
  watch: (() => void) | undefined;
}

/** How often the catalog checks for expired leases while no client calls. */
const tickMs = 250;

function begin(ctx: ActorContext): State {
  const catalog = new Catalog();
  const state: State = {
    catalog,
    server: new CatalogServer({ catalog, now: wallClock }),
    answers: [],
    watch: () => tick(),
  };
  showCatalog(ctx.key, catalog);
  const record = recorder(state, ctx);
  const tick = (): void => {
    state.server.tick(record);
    ctx.after(tickMs, tick);
  };
  return state;
}

/**
 * Returns the server, and starts its timer at the first message. Nothing can be recorded earlier, while the log is
 * read.
 */
function begun(state: State): CatalogServer {
  const { watch } = state;
  state.watch = undefined;
  watch?.();
  return state.server;
}

function recorder(state: State, ctx: { record(...events: readonly LoggedCall[]): void }): Record {
  return state.server.telling((entry) => {
    ctx.record(entry);
    return state.answers;
  });
}

/** A message of a client that waits for rows or for capacity. */
export interface WaitArgs {
  readonly op: unknown;
  /** Milliseconds after which the caller asks again, so that a message to a lost catalog does not wait for ever. */
  readonly ms: number;
}

interface Handlers {
  ask(state: State, ops: readonly unknown[], ctx: MessageContext<LoggedCall>): Promise<OpOutcome[]>;
  wait(state: State, args: WaitArgs, ctx: MessageContext<LoggedCall>): Promise<OpOutcome>;
}

/**
 * The catalog of `BatchClient` as a durable actor. Export it from your jobs module.
 * @example
 * export { catalog } from 'muster/batch';
 */
export const catalog: Actor<State, Handlers> = ownActor({
  throws: 'reply',
  concurrent: ['ask', 'wait'],
  idleMs: 'never',
  init: (_: string, ctx: ActorContext) => begin(ctx),
  apply(state, entry: LoggedCall) {
    state.answers = state.catalog.apply(entry);
  },
  handlers: {
    // oxlint-disable-next-line require-await -- handlers are async
    async ask(state, ops, ctx) {
      return begun(state).ask(Array.isArray(ops) ? ops : [], recorder(state, ctx));
    },
    async wait(state, { op, ms }, ctx) {
      const over = new AbortController();
      const timer = systemClock.after(ms, () => over.abort());
      const forget = onAbort(ctx.signal, () => over.abort());
      try {
        return await begun(state).wait(op, recorder(state, ctx), over.signal);
      } finally {
        timer.cancel();
        forget();
      }
    },
  } satisfies Handlers,
  snapshot: (state: State) => snapshotOf(state.catalog),
  restore(_, stored: StoredCatalog, ctx) {
    const state = begin(ctx);
    restoreInto(state.catalog, stored);
    return state;
  },
  terminate: ({ catalog: ended }: State) => hideCatalog(ended),
}) as Actor<State, Handlers>;
