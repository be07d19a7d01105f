// Creates the dashboard as a request handler for a service's own HTTP server. It checks the options, puts the parts
// together, and admits each request by its host and `may`.

import type { IncomingMessage, ServerResponse } from 'node:http';
import {
  aFunction,
  anObject,
  anything,
  aSwitch,
  checkOptions,
  ClusterError,
  onAbort,
  systemClock,
  systemEntropy,
  type Rule,
  type Rules,
} from '@muster/base';
import { observerOf, shutdownOf } from '@muster/coordinator';
import { PageAnswers } from './http/answers.ts';
import type { PageRequest, Reply, Visitor } from './http/exchange.ts';
import { text } from './http/exchange.ts';
import { Router } from './http/router.ts';
import { foreignHost, hostnameOf, isOwnHost } from './http/same-origin.ts';
import { requestOfFetch, responseOf } from './http/serve-fetch.ts';
import { requestOf, send, sendFailure } from './http/serve-node.ts';
import type { DashboardOptions } from './options.ts';
import { QueueHistory } from './service/queues.ts';
import { forPolls, Requests } from './service/requests.ts';
import { Watcher } from './watch/watcher.ts';

/** A page of a service that shows its cluster. */
export interface Dashboard {
  /** For Express and plain Node: `app.use('/ops', page.node)`. For Fastify: `page.node(request.raw, reply.raw)` after `reply.hijack()`. */
  readonly node: (request: IncomingMessage, response: ServerResponse) => Promise<void>;
  /** For Hono and other servers of the fetch standard: `page.fetch(request)`. */
  readonly fetch: (request: Request) => Promise<Response>;
  /** Asks nodes no more, and ends open pages. The handles of `operate` stay open. May be called twice. */
  close(): Promise<void>;
}

const aUrl = { holds: (value: unknown) => typeof value === 'string' && URL.canParse(value), is: 'a URL' };

/** Stricter than `aUrl`, since the value becomes a link in every visitor's browser. */
const aWebPage: Rule = {
  holds: (value) => {
    const { protocol, username } = typeof value === 'string' && URL.canParse(value) ? new URL(value) : {};
    return (protocol === 'https:' || protocol === 'http:') && username === '';
  },
  is: 'an http or https URL without a user',
};

export const aListOfHosts: Rule = {
  holds: (value) =>
    Array.isArray(value) &&
    [...(value as unknown[])].every((one) => typeof one === 'string' && hostnameOf(one) !== undefined),
  is: "a list of names without wildcards, such as ['ops.example.com']",
};

const rules: Rules<DashboardOptions> = {
  observer: anObject,
  operator: anObject,
  cluster: anything,
  may: aFunction,
  hosts: aListOfHosts,
  format: aFunction,
  workflows: aFunction,
  showJobData: aSwitch,
  always: aSwitch,
  publicUrl: aUrl,
  grafana: aWebPage,
  seams: anObject,
};

/**
 * Creates the dashboard as a handler for a path of your own server. A visitor whom `may` calls an operator can take every action that the given handles allow.
 * @throws ClusterError `bad_options`
 */
export function dashboard(options: DashboardOptions): Dashboard {
  checkOptions(options, rules, { of: 'dashboard' });
  const { observer, cluster, workflows, may, hosts, showJobData = false, always = false, publicUrl, grafana } = options;
  if (may === undefined)
    throw new ClusterError(
      'bad_options',
      "may is missing: the page shows error messages, which may hold personal data. Pass a function that returns 'observer' for a request that your login admits.",
    );
  const own = observer === undefined && cluster !== undefined ? observerOf(cluster) : undefined;
  const source = observer ?? own?.observer;
  if (source === undefined)
    throw new ClusterError(
      'bad_options',
      'observer is missing: pass operate({ nodes, roleKey }). The option cluster suffices only with Cluster.local, or a list of addresses without TLS.',
    );
  const ownOperator = options.operator === undefined && cluster ? observerOf(cluster, 'operator')?.observer : undefined;
  const operator = options.operator ?? ownOperator;
  const { clock = systemClock } = options.seams ?? {};
  const format = safeFormat(options.format);
  const now = (): number => clock.now();
  const requests = new Requests(cluster, now, format);
  const seen = (isSeen: boolean): void => (isSeen ? requests.start() : requests.stop());
  const queues = new QueueHistory({ source, operator, cluster, now, format, nodes: () => watcher.facts });
  const watcher: Watcher = new Watcher({ source, clock, always, format, seen, queues: () => queues.summary() });
  const answers = new PageAnswers({
    source,
    watcher,
    requests,
    queues,
    cluster: cluster && forPolls(cluster),
    workflows,
    now,
    format,
    showJobData,
  });
  const about = {
    server: Buffer.from(systemEntropy.bytes(6)).toString('hex'),
    isInService: cluster !== undefined,
    // Paths are added to it.
    grafana: grafana?.replace(/\/*$/, '/'),
  };
  const router = new Router({ watcher, answers, operator, cluster, workflows, publicUrl, clock, about });
  const over = new AbortController();
  const close = async (): Promise<void> => {
    unlisten?.();
    over.abort();
    watcher.stop();
    await Promise.all([own?.observer.close(), ownOperator?.close()]);
  };
  // An open page is a response without an end, for which a shutdown would wait. With a given observer, it outlives a plain `close()`.
  const ending = own?.leaving ?? (cluster && shutdownOf(cluster));
  const unlisten = ending && onAbort(ending, () => void close());

  const answer = async (ask: PageRequest, request: IncomingMessage | Request): Promise<Reply> => {
    if (hosts !== undefined && !isOwnHost(ask.header('host'), hosts, publicUrl))
      return foreignHost(ask.header('host'), 'the option hosts');
    const visitor = await visitorOf(may, request);
    if (visitor === undefined) return text(404, 'There is no such page.');
    if (over.signal.aborted) return text(503, 'The dashboard was closed.');
    const mayStay = async (): Promise<boolean> => (await visitorOf(may, request))?.role === visitor.role;
    return router.answer({ ...ask, signal: AbortSignal.any([ask.signal, over.signal]) }, visitor, mayStay);
  };
  // The handlers never reject: a service seldom awaits them, and an unhandled rejection would end it.
  return {
    async node(request, response) {
      try {
        await send(response, await answer(requestOf(request, response), request), request.method === 'HEAD');
      } catch {
        sendFailure(response);
      }
    },
    async fetch(request) {
      try {
        return responseOf(await answer(requestOfFetch(request), request));
      } catch {
        return responseOf(text(500, 'The dashboard cannot answer this request.'));
      }
    },
    close,
  };
}

/** The watcher calls `format` outside any request. If it throws, the message stays hidden, since it may hold personal data. */
function safeFormat(format: DashboardOptions['format']): (message: string) => string {
  return (message) => {
    try {
      const formatted: unknown = format === undefined ? message : format(message);
      if (typeof formatted === 'string') return formatted;
      // The promise of an async function may reject.
      Promise.resolve(formatted).catch(() => undefined);
      return 'This message is hidden: the option format must return a string at once.';
    } catch {
      return 'This message is hidden: the option format has thrown an error.';
    }
  };
}

/** Asks `may` who has sent a request. Undefined: it named no role, or failed. Never rejects. */
async function visitorOf(
  may: DashboardOptions['may'],
  request: IncomingMessage | Request,
): Promise<Visitor | undefined> {
  try {
    const answer: unknown = await may(request);
    const { role, name } = (typeof answer === 'object' ? (answer ?? {}) : { role: answer }) as Record<string, unknown>;
    if (role !== 'observer' && role !== 'operator') return undefined;
    return typeof name === 'string' ? { role, name } : { role };
  } catch {
    return undefined;
  }
}
