// The graceful end of a cluster handle: `cluster.shutdown`, and the short wait of `close` for messages to actors.
import { anInteger, checkOptions, isDoneWithin, pause, within, type Clock, type Rules } from '@muster/base';
import { Server } from 'node:net';
import type { Coordinator } from '@muster/coordinator';
import { cutConnections, drainServer, withSiblings } from './drain-server.ts';

/** Options of `cluster.shutdown`. */
export interface ShutdownOptions {
  /**
   * Your HTTP server, or several: what `listen` of Express or Koa or `serve` of Hono returns, or Fastify's `app.server`. It stops listening, and
   * answers its requests before the cluster closes. Default: none.
   */
  readonly server?: Server | readonly Server[];
  /** Milliseconds after which unfinished work is stopped. Default 20,000. */
  readonly timeout?: number;
}

const rules: Rules<ShutdownOptions> = {
  server: {
    holds: (given) => [given].flat().every((server) => server instanceof Server),
    is: 'a server of Node, or a list of them (with Fastify: app.server)',
  },
  timeout: anInteger(0, 2 ** 30),
};

const pollMs = 25;
/** How long `close` waits for messages to actors, in ms. */
const closeMs = 5_000;
/** After this share of the timeout, background jobs no longer wait for requests, since a WebSocket may never end. */
const requestShare = 3 / 4;

/**
 * Implements `cluster.shutdown`: drains the service's HTTP servers and running requests, then closes the cluster.
 * @throws ClusterError `bad_options`, at once
 */
export function shutdown(
  coordinator: Coordinator,
  options: ShutdownOptions,
  close: () => Promise<void>,
): Promise<boolean> {
  checkOptions(options, rules, { of: 'shutdown' });
  const { timeout: ms = 20_000, server = [] } = options;
  const servers = [...new Set([server].flat().flatMap(withSiblings))];
  const { seams, nodeOwner, closed: signal } = coordinator;
  const { clock } = seams;
  const deadline = clock.now() + ms;
  coordinator.leaving.abort();
  coordinator.shuttingDown.abort();
  nodeOwner.willFinish?.();

  // In this order, because an HTTP request may still call a job, and either may wait for a queued one.
  const finish = async (): Promise<void> => {
    const drained = Promise.all(servers.map((one) => drainServer(one, clock, signal)));
    const answered = drained.then(() => whenIdle(coordinator, clock));
    for (let wait = ms * requestShare, isAnswered = false; !isAnswered && !signal.aborted; wait = 10 * pollMs) {
      isAnswered = await isDoneWithin(answered, { ms: wait, clock, signal });
      if (!signal.aborted) await nodeOwner.finishing?.(Math.max(0, deadline - clock.now()));
    }
    await whenIdle(coordinator, clock);
    while (!signal.aborted && (await hasLateWork(coordinator))) await pause(pollMs, { clock });
  };
  return isDoneWithin(finish(), { ms, clock, signal, holdsProcess: true })
    .finally(close)
    .finally(() => servers.forEach(cutConnections));
}

/**
 * Waits briefly before a close until messages to actors have finished: while `isOpen` returns true and, with `wasLeft`,
 * while nodes still handle messages whose callers have left. Undefined: there is nothing to wait for.
 */
export function finishMessages(
  coordinator: Coordinator,
  isOpen: () => boolean,
  wasLeft: boolean,
): Promise<void> | undefined {
  if (!wasLeft && !isOpen()) return undefined;
  const { clock } = coordinator.seams;
  const until = clock.now() + closeMs;
  const goesOn = async (): Promise<boolean> => isOpen() || (wasLeft && hasLateWork(coordinator, isMessage));
  const finish = async (): Promise<void> => {
    while (clock.now() < until && (await goesOn())) await pause(pollMs, { clock });
  };
  return within(finish(), { ms: closeMs, clock });
}

function isMessage({ job }: { readonly job: string }): boolean {
  return job.includes('.');
}

/**
 * Asks the nodes whether work continues without a caller: that of `ctx.waitUntil`, or a handler whose caller has left.
 */
async function hasLateWork(
  { incarnation, nodeRequests }: Coordinator,
  counts: (work: { readonly job: string }) => boolean = () => true,
): Promise<boolean> {
  const nodes = incarnation?.nodes.filter((node) => node.takesMessages) ?? [];
  const lists = await Promise.all(nodes.map((node) => nodeRequests.ask(node, 'jobs').catch(() => [])));
  return (lists.flat() as { readonly job: string; readonly late?: true }[]).some(
    (work) => work.late === true && counts(work),
  );
}

/** Resolves when no request runs. It checks twice, since a caller that was just answered may make its next request. */
async function whenIdle(coordinator: Coordinator, clock: Clock): Promise<void> {
  for (let idlePolls = 0; idlePolls < 2 && !coordinator.closed.aborted;) {
    await pause(pollMs, { clock });
    idlePolls = coordinator.isBusy ? 0 : idlePolls + 1;
  }
}
