import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import type { TestServer } from './servers.ts';

/** Passes connections on to a PostgreSQL without TLS, and fails as hosted poolers do: with the state XX000. */
export class HostedPooler {
  /** How many more logins it refuses, and with which message. */
  refusals: { count: number; readonly message: string } = { count: 0, message: 'Max client connections reached' };
  /** It ends the connection that next sends this text, with an error of this severity. */
  restartsAt: { readonly text: string; readonly severity: string } | undefined;
  /** Changes what clients send. The length must stay. */
  rewrite: (text: string) => string = (text) => text;
  readonly #behind: Pick<TestServer, 'port'>;
  readonly #server = createServer({ noDelay: true }, (client) => this.#accept(client));
  readonly #clients = new Set<Socket>();

  private constructor(behind: Pick<TestServer, 'port'>) {
    this.#behind = behind;
  }

  static async open(behind: Pick<TestServer, 'port'>): Promise<HostedPooler> {
    const pooler = new HostedPooler(behind);
    await once(pooler.#server.listen(0, '127.0.0.1'), 'listening');
    return pooler;
  }

  get url(): string {
    return `postgres://postgres@127.0.0.1:${(this.#server.address() as AddressInfo).port}/postgres`;
  }

  /** Closes the connections of all clients. */
  cut(): void {
    for (const client of this.#clients) client.destroy();
  }

  close(): void {
    this.#server.close();
    this.cut();
  }

  #accept(client: Socket): void {
    this.#clients.add(client);
    client.on('error', () => {}).on('close', () => this.#clients.delete(client));
    if (this.refusals.count > 0) {
      this.refusals.count -= 1;
      client.once('data', () => client.end(errorResponse('FATAL', this.refusals.message)));
      return;
    }
    const database = connect({ port: this.#behind.port, host: '127.0.0.1', noDelay: true });
    database.on('error', () => client.destroy()).pipe(client);
    client.on('close', () => database.destroy());
    client.on('data', (chunk: Buffer) => {
      if (client.writableEnded) return;
      if (this.restartsAt && chunk.includes(this.restartsAt.text)) {
        client.end(errorResponse(this.restartsAt.severity, 'DbHandler exited'));
        this.restartsAt = undefined;
      } else database.write(this.rewrite(chunk.toString('latin1')), 'latin1');
    });
  }
}

function errorResponse(severity: string, message: string): Buffer {
  const response = Buffer.from(`E....S${severity}\0CXX000\0M${message}\0\0`);
  response.writeUInt32BE(response.length - 1, 1);
  return response;
}
