// Runs `pg_dump` and `pg_restore` over a connection of Muster's, which they reach through a port on loopback.
//
// They never see the address, since libpq reads it by other rules than `pg`, and trusts other authorities. And they make settings
// outside a transaction, such as an empty `search_path`. Behind a pooler, those would miss their own statements and stay for
// other clients. So the connection is in a transaction before they get it.
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { pipeline, Transform } from 'node:stream';
import { promisify } from 'node:util';
import { badOptions } from '@muster/base';
import type { Session } from './postgres-connection.ts';
import { queryOf, welcomeOf } from './postgres-messages.ts';

const commit = queryOf('COMMIT');

/** Runs a program that needs one connection and one transaction, and then closes the session. */
export async function runProgram(
  program: string,
  args: readonly string[],
  { session, signal }: { readonly session: Session; readonly signal: AbortSignal },
): Promise<void> {
  const { client, watchClient } = session;
  // Every user of the machine can connect to the port, and read the arguments of a process, but not its environment.
  const secret = randomUUID();
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true }, (socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined).on('close', () => sockets.delete(socket));
    socket.once('data', (startup) => (startup.includes(secret) ? lend(session, socket) : socket.destroy()));
  });
  try {
    const beginning = [
      // `pg_dump` asks for this level, which cannot change after a query.
      'BEGIN ISOLATION LEVEL REPEATABLE READ',
      ...watchClient.map((setting) => `SET LOCAL ${setting}`),
      // The program's own BEGIN would put a warning into its errors.
      'SET LOCAL client_min_messages = error',
      // Not every stored text can be converted to UTF-8.
      "SELECT set_config('client_encoding', getdatabaseencoding(), true)",
    ];
    await client.query(beginning.join('; '));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    const address = `--dbname=host=127.0.0.1 port=${port} user=muster sslmode=disable gssencmode=disable`;
    // With PGCLUSTER, Debian chooses the version of the program. The others are about the way to the real server.
    const inherited = Object.entries(process.env).filter(([name]) => !/^PG(?!CLUSTER$)/.test(name));
    const env = { ...Object.fromEntries(inherited), PGAPPNAME: secret };
    await promisify(execFile)(program, [address, ...args], { env, signal });
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') throw cause;
    throw badOptions(`A move needs ${program} on each node; install the client programs of PostgreSQL.`, { cause });
  } finally {
    server.close();
    for (const socket of [...sockets, client.connection.stream]) socket.destroy();
  }
}

/** Takes the connection from `pg`, and joins it to a program that has sent its first message. */
function lend({ client, parameters }: Session, program: Socket): void {
  const database = client.connection.stream.removeAllListeners('data');
  // The commit comes alone, since a program waits for each answer. Behind a pooler, only its message reaches the same session.
  const resetting = new Transform({
    transform: (chunk: Buffer, _, done) => done(null, chunk.equals(commit) ? queryOf('COMMIT; RESET ALL') : chunk),
  });
  program.write(welcomeOf(parameters));
  // The program reports a broken connection.
  pipeline(program, resetting, database, () => undefined);
  pipeline(database, program, () => undefined);
}
