// Runs in a service of `Cluster.start`, and shows its real node to `inside-nodes.ts`, in lines of JSON:
//
//   node                        sweep
//   { pid, copy }           ->
//                           <-  'pass'
//   { event, ... }          ->            the history
//   { incarnation, message } ->           between the node and the service's handle; it waits for its
//                           <-  'pass'
//                           <-  'reload', and the orders of a lab
import { formatRef, type Link, type LinkHandler, type Message, type Transport } from '@muster/rexi';
import type { WorkerNode } from 'muster';
import { connect, type Socket } from 'node:net';
import { NodeCommands, type NodeCommand } from '../lab/node-commands.ts';
import { eachLine, now } from '../process/child.ts';

export interface TapOptions {
  readonly socket: string;
  /** The lab's folder for the temporary files of jobs. */
  readonly temporary: string;
  /** What the sweep has added to NODE_OPTIONS. */
  readonly preload: string;
}

/** All that `Traffic` reads of a message. */
const fields = ['incarnation', 'message', 'type', 'counter', 'counters', 'job', 'jobs', 'name', 'parts', 'stream'];

/** How long the service blocks before it delivers the result of a trapped job, so that the sweep can kill it, in ms. */
const haltMs = 2_000;

export async function openTap(options: TapOptions): Promise<Tap> {
  const tap = new Tap(options);
  await new Promise<void>((pass) => tap.ask({ pid: process.pid, copy: process.env['MUSTER_CHAOS_COPY'] }, pass));
  return tap;
}

/**
 * The hooks through which the node reports to the sweep. Implements `Tap` of `under-chaos.ts` in the package `muster`.
 */
class Tap {
  readonly #options: TapOptions;
  readonly #socket: Socket;
  readonly #commands: NodeCommands = new NodeCommands((answer) => this.#say(answer));
  readonly #waiting: (() => void)[] = [];
  #node: WorkerNode | undefined;

  constructor(options: TapOptions) {
    this.#options = options;
    this.#socket = connect(options.socket).setEncoding('utf8');
    this.#socket.on(
      'data',
      eachLine((line) => this.#heard(JSON.parse(line) as NodeCommand)),
    );
    // A sweep that was killed cannot end its service.
    this.#socket.on('error', () => undefined).on('close', () => process.kill(process.pid, 'SIGKILL'));
  }

  readonly note = (event: string, facts: object = {}): void => {
    const line = { event, at: now(), ...facts };
    this.#commands.noted(line);
    this.#say(line);
  };

  variablesOf(variables: NodeJS.ProcessEnv = {}): NodeJS.ProcessEnv {
    const { temporary, preload } = this.#options;
    return { ...variables, TMPDIR: temporary, NODE_OPTIONS: variables['NODE_OPTIONS']?.replace(preload, '') };
  }

  transportOf(transport: Transport): Transport {
    return {
      dial: async (address, options) => this.#watch(await transport.dial(address, options), options.identity),
      listen: (address, options) =>
        transport.listen(address, { ...options, accept: (link) => options.accept(this.#watch(link, link.peer)) }),
    };
  }

  started(node: WorkerNode, secretFile: string): void {
    this.#node = node;
    this.note('ready', { address: node.address, jobs: node.jobs, secretFile });
    void node.closed.then(() => this.note('closed'));
  }

  ask(question: object, pass: () => void, only?: string[]): void {
    this.#waiting.push(pass);
    this.#socket.ref();
    this.#say(question, only);
  }

  #say(line: object, only?: string[]): void {
    this.#socket.write(`${JSON.stringify(line, only)}\n`);
  }

  #heard(order: NodeCommand | 'pass' | 'reload'): void {
    if (order === 'pass') this.#waiting.shift()?.();
    else if (order === 'reload')
      void this.#node?.reload().then(
        () => this.note('jobs-reloaded'),
        () => undefined,
      );
    else this.#commands.obey(order);
    if (this.#waiting.length === 0) this.#socket.unref();
  }

  /**
   * Routes the messages of an in-memory link through the sweep. Its caller is the service's handle or the runner of its
   * queues. Commands use sockets, and are not watched.
   */
  #watch(link: Link, { id, incarnation }: Pick<Link['peer'], 'id' | 'incarnation'>): Link {
    if (link.pass === undefined) return link;
    const handle = link.handle.bind(link);
    let latest: LinkHandler;
    const deliver = (message: Message | undefined, pass: () => void): void => {
      if (!id.startsWith('queues-')) return this.ask({ incarnation, message }, pass, fields);
      if (message?.type === 'reply' || message?.type === 'last')
        this.#haltAt(formatRef({ incarnation, counter: message.counter }));
      pass();
    };
    link.handle = (handler) => {
      latest = handler;
      handle({
        ...handler,
        message: (message) => deliver(message, () => latest.message?.(message)),
        ended: (end) => deliver(undefined, () => latest.ended(end)),
      });
    };
    return link;
  }

  #haltAt(ref: string): void {
    if (ref !== this.#commands.trapped) return;
    this.note('halted', { ref });
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, haltMs);
  }
}
