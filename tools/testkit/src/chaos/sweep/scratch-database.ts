// Gives a chaos sweep temporary schemas in the user's PostgreSQL, and proxies that can cut a service off from it.
import { connectClient, loadClient, newClient } from '@muster/backends/postgres';
import { messageOf } from '@muster/base';
import { randomBytes } from 'node:crypto';
import { ChaosError } from '../chaos-error.ts';
import { Proxy } from '../proxy/proxy.ts';

/** The schemas of a sweep in the PostgreSQL that it was given. Each copy of the service reaches them through a proxy of its own. */
export class ScratchDatabase {
  /** Empty with a unix socket, or with TLS, whose certificate names the server. */
  readonly proxies: Proxy[] = [];
  readonly prefix: string = `muster_chaos_${randomBytes(6).toString('hex')}_`;
  readonly #url: string;

  private constructor(url: string) {
    this.#url = url;
  }

  /** @throws ChaosError if the server cannot be reached */
  static async open(url: string, copies: number): Promise<ScratchDatabase> {
    const database = new ScratchDatabase(url);
    const { host, port, ssl } = await database.empty();
    if (ssl || !URL.canParse(url) || new URL(url).hostname !== host) return database;
    while (database.proxies.length < copies)
      database.proxies.push(Object.assign(await Proxy.open(), { host, target: port }));
    return database;
  }

  /** The value of MUSTER_CHAOS_DATABASE. */
  variableOf(copy: number): string {
    const proxy = this.proxies[copy];
    const url = proxy ? Object.assign(new URL(this.#url), { host: proxy.authority }) : this.#url;
    return JSON.stringify({ url, prefix: this.prefix });
  }

  /** Holds all traffic between this copy and the server until `end` has settled. */
  async cut(copy: number, end: Promise<void>): Promise<void> {
    const proxy = this.proxies[copy] as Proxy;
    proxy.greet = (wire) => wire.hold();
    proxy.fault({ kind: 'hold' });
    await end.finally(() => {
      proxy.greet = () => undefined;
      proxy.heal();
    });
  }

  /** Removes the schemas. Nodes make them again. */
  async empty(): Promise<{ readonly host: string; readonly port: number; readonly ssl: unknown }> {
    for (const proxy of this.proxies) proxy.cut();
    const library = await loadClient('option database');
    const client = newClient(library, { url: this.#url }, { connectionTimeoutMillis: 10_000 });
    client.on('error', () => undefined);
    try {
      await connectClient(client);
      const { rows } = await client.query(`select nspname as name from pg_namespace where nspname ~ '^${this.prefix}'`);
      for (const { name } of rows) await client.query(`drop schema ${name} cascade`);
      return client;
    } catch (error) {
      const schemas = `its schemas ${this.prefix}* at ${client.host}:${client.port}`;
      throw new ChaosError(`The sweep cannot reach ${schemas} (--database): ${messageOf(error)}`, error);
    } finally {
      await client.end();
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.proxies.map((proxy) => proxy.close()));
  }
}
