import { once } from 'node:events';
import { WebSocket } from 'ws';
import { until } from './wait.ts';

type Fields = Record<string, unknown>;

interface Message {
  readonly id?: number;
  readonly method?: string;
  readonly params?: { readonly callFrames: readonly { readonly callFrameId: string }[] };
  readonly result?: Fields;
  readonly error?: object;
}

/** A client of Node's inspector, which finds its target as editors do. */
export class Debugger implements Disposable {
  readonly #socket: WebSocket;
  readonly #answers: Map<number, Message> = new Map();
  readonly #pauses: Message[] = [];
  #count = 0;

  private constructor(socket: WebSocket) {
    this.#socket = socket.on('message', (data: Buffer) => {
      const message = JSON.parse(data.toString()) as Message;
      if (message.id !== undefined) this.#answers.set(message.id, message);
      if (message.method === 'Debugger.paused') this.#pauses.push(message);
    });
  }

  static async attach(port: number): Promise<Debugger> {
    const [target] = (await (await fetch(`http://127.0.0.1:${port}/json/list`)).json()) as Fields[];
    const socket = new WebSocket(String(target?.['webSocketDebuggerUrl']));
    const client = new Debugger(socket);
    await once(socket, 'open');
    await client.ask('Debugger.enable');
    return client;
  }

  async ask(method: string, params: Fields = {}): Promise<Fields> {
    const id = (this.#count += 1);
    this.#socket.send(JSON.stringify({ id, method, params }));
    const { result, error } = await until(`${method} is answered`, () => this.#answers.get(id), 30_000);
    if (result === undefined) throw new Error(`${method}: ${JSON.stringify(error)}`);
    return result;
  }

  /** Waits for the next pause, and evaluates an expression there. */
  async valueAtPause(expression: string): Promise<unknown> {
    const { params } = await until('it is paused', () => this.#pauses.shift(), 30_000);
    const callFrameId = params?.callFrames[0]?.callFrameId;
    const { result } = await this.ask('Debugger.evaluateOnCallFrame', { callFrameId, expression });
    return (result as Fields)['value'];
  }

  [Symbol.dispose](): void {
    this.#socket.terminate();
  }
}
