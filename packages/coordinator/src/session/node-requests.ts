import type { Clock } from '@muster/base';
import { ClusterError } from '@muster/base';
import type { Response, ValueCodec } from '@muster/rexi';
import type { ClusterNode } from './node.ts';
import { ControlRequestLimiter } from './control-request-limiter.ts';

export interface NodeRequestsOptions {
  readonly clock: Clock;
  readonly codec: ValueCodec;
  /** The timeout for an answer in ms, including the time in the queue. */
  readonly timeout: number;
  /** Maximum number of open requests per node. */
  readonly max: number;
}

/** Sends control requests, which ask nodes about their own state, and matches their answers. */
export class NodeRequests {
  readonly #options: NodeRequestsOptions;
  readonly #byNode: Map<ClusterNode, ControlRequestLimiter<Response>> = new Map();

  constructor(options: NodeRequestsOptions) {
    this.#options = options;
  }

  /**
   * Sends a request and returns the node's answer. `timeout` can only extend the default timeout.
   * @throws ClusterError `timeout`, `down` if the session ends before the answer, `closed` if the handle is closed,
   * `bad_options` if the node rejects the request.
   */
  async ask(node: ClusterNode, name: string, question?: unknown, timeout?: number): Promise<unknown> {
    const { codec } = this.#options;
    const { ok, value } = await this.#answer(node, name, question, Math.max(timeout ?? 0, this.#options.timeout));
    if (!ok) throw new ClusterError('bad_options', String(codec.unpack(value)), { node: node.name });
    return codec.unpack(value);
  }

  answered(node: ClusterNode, response: Response): void {
    this.#byNode.get(node)?.answered(response.id, response);
  }

  /** The session with the node has ended, so its open requests fail. */
  over(node: ClusterNode): void {
    const error = node.trouble ?? new ClusterError('down', 'The session with the node has ended.', { node: node.name });
    this.#over(node, error);
  }

  /** Fails all open requests. */
  close(): void {
    for (const node of [...this.#byNode.keys()]) {
      this.#over(node, new ClusterError('closed', 'The cluster handle was closed.', { node: node.name }));
    }
  }

  #answer(node: ClusterNode, name: string, question: unknown, timeout: number): Promise<Response> {
    const { clock, codec } = this.#options;
    return this.#limiterFor(node).answerTo({
      clock,
      timeout,
      send: (id) => node.session.send({ type: 'request', id, name, value: codec.pack(question) }),
      late: () => new ClusterError('timeout', `No answer to "${name}" within ${timeout} ms.`, { node: node.name }),
    });
  }

  #over(node: ClusterNode, error: ClusterError): void {
    const limiter = this.#byNode.get(node);
    this.#byNode.delete(node);
    limiter?.over(error);
  }

  #limiterFor(node: ClusterNode): ControlRequestLimiter<Response> {
    const known = this.#byNode.get(node);
    if (known !== undefined) return known;
    const limiter = new ControlRequestLimiter<Response>(this.#options.max);
    this.#byNode.set(node, limiter);
    return limiter;
  }
}
