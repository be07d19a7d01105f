import { ClusterError, messageOf, type Clock } from '@muster/base';
import type { Watcher } from '../watch/watcher.ts';
import { isOfNodes } from '../wire/actions.ts';
import type { Hello } from '../wire/events.ts';
import { act, refusalsOf, WrongAction, type Handles } from './actions.ts';
import type { PageAnswers } from './answers.ts';
import type { EventsOptions } from './events.ts';
import { eventsOf } from './events.ts';
import type { PageRequest, Reply, Visitor } from './exchange.ts';
import { json, reply, text } from './exchange.ts';
import { foreignReason } from './same-origin.ts';
import { fileReply, pageReply } from './site.ts';

export interface RouterOptions extends Handles {
  readonly watcher: Watcher;
  readonly answers: PageAnswers;
  readonly publicUrl: string | undefined;
  readonly clock: Clock;
  /** The data that each page gets first. */
  readonly about: Pick<Hello, 'server' | 'isInService' | 'grafana'>;
}

/** Routes the dashboard's HTTP requests to its files, data, event stream and actions. */
export class Router {
  readonly #options: RouterOptions;

  constructor(options: RouterOptions) {
    this.#options = options;
  }

  async answer(request: PageRequest, visitor: Visitor, mayStay: EventsOptions['mayStay']): Promise<Reply> {
    const { path, query } = placeOf(request.url);
    const api = /\/api\/([\w.-]+)$/.exec(path)?.[1];
    if (api === undefined) return this.#file(request, path);
    if (request.method === 'POST') return this.#act(request, api, visitor);
    if (request.method !== 'GET') return text(405, 'Questions are asked with GET, actions with POST.');
    if (api === 'events') return this.#events(request, visitor, mayStay);
    const answer = this.#options.answers.ask(api, query, visitor);
    if (answer === undefined) return text(404, `There is no question "${api}".`);
    try {
      return json(await answer);
    } catch (error) {
      return failure(error);
    }
  }

  /** The page itself is at the base, whose path ends with a slash. */
  #file(request: PageRequest, path: string): Reply {
    if (request.method !== 'GET' && request.method !== 'HEAD') return text(405, 'The page takes GET.');
    const name = path.slice(path.lastIndexOf('/') + 1);
    if (name === '') return pageReply();
    const file = fileReply(name, request);
    if (file !== undefined) return file;
    // Relative, since a proxy may have changed the path. Names with a colon would be read as a scheme.
    if (!name.includes('.')) return text(302, 'The page has moved.', { location: `./${name}/` });
    return text(404, 'There is no such page.');
  }

  #events({ signal }: PageRequest, visitor: Visitor, mayStay: EventsOptions['mayStay']): Reply {
    const { watcher, clock, about } = this.#options;
    const now = Math.round(clock.now());
    const hello: Hello = { ...about, now, ...visitor, refusals: refusalsOf(visitor, this.#options) };
    const body = eventsOf({ watcher, clock, hello, signal, mayStay });
    return reply(200, 'text/event-stream; charset=utf-8', body, {
      'cache-control': 'no-cache, no-transform',
      // Some proxies collect what they pass on.
      'x-accel-buffering': 'no',
    });
  }

  async #act(request: PageRequest, name: string, visitor: Visitor): Promise<Reply> {
    const { answers, publicUrl } = this.#options;
    const foreign = foreignReason(request, publicUrl);
    if (foreign !== undefined) return text(403, foreign);
    const refusal = refusalsOf(visitor, this.#options)[isOfNodes(name) ? 'nodes' : 'service'];
    if (refusal !== undefined) return text(403, refusal);
    try {
      const done = await act(name, this.#options, await request.body(), visitor);
      return done === undefined ? text(404, `There is no action "${name}".`) : json(done);
    } catch (error) {
      return failure(error);
    } finally {
      answers.forget();
    }
  }
}

function failure(error: unknown): Reply {
  if (error instanceof WrongAction) return text(400, error.message);
  if (error instanceof ClusterError) return text(error.code === 'bad_options' ? 400 : 502, error.text);
  // No error may end the service that shows the page.
  return text(500, messageOf(error));
}

function placeOf(url: string): { readonly path: string; readonly query: URLSearchParams } {
  const at = url.indexOf('?');
  return at < 0
    ? { path: url, query: new URLSearchParams() }
    : { path: url.slice(0, at), query: new URLSearchParams(url.slice(at)) };
}
