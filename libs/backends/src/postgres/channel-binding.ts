/** Enforces `channel_binding=require`. `pg` only prefers channel binding, and takes any other login that a server offers. */
import type { Client } from 'pg';
import { BackendError } from '../backend-error.ts';

/** Call it before connecting, so that its listeners precede those of `pg`. @throws BackendError */
export function requireChannelBinding(client: Client): void {
  if (Reflect.get(client, 'enableChannelBinding') !== true)
    throw new BackendError('refused', 'channel_binding=require needs pg 8.14 or later: install a newer pg');
  const { connection, host, port } = client;
  const refuse = (): void => {
    const mistake = `PostgreSQL at ${host}:${port} offers a login without channel binding, but the address has channel_binding=require`;
    const advice = 'give the user a SCRAM password on a server that supports it, or leave the setting out';
    connection.emit('error', new BackendError('refused', `${mistake}: ${advice}`));
    // Or `pg` would still send the password.
    connection.stream.destroy();
  };
  connection.on('authenticationCleartextPassword', refuse);
  connection.on('authenticationMD5Password', refuse);
  connection.on('authenticationSASL', ({ mechanisms }: { mechanisms: string[] }) => {
    if (!mechanisms.includes('SCRAM-SHA-256-PLUS')) refuse();
  });
  // A server may skip the login, or its last step. `pg` checks the server's proof in that step.
  connection.on('readyForQuery', refuse);
  connection.on('authenticationSASLFinal', () => connection.off('readyForQuery', refuse));
}
