import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import type { Connector } from '../src/connector.ts';
import { poll } from '@muster/rigs/servers';

/**
 * An eviction is held up in the network. The connector evicts again over a new connection, and sets `new`. After the first attempt at
 * that, the eviction arrives. Returns what the key has in the end.
 */
export async function setAfterLateEviction(port: number, open: (port: number) => Promise<Connector>): Promise<string> {
  const pairs: (readonly [near: Socket, far: Socket])[] = [];
  const proxy = createServer((near) => {
    const far = connect(port, '127.0.0.1').on('error', () => {});
    near.on('error', () => {});
    near.pipe(far).pipe(near);
    pairs.push([near, far]);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const connector = await open((proxy.address() as AddressInfo).port);
  onTestFinished(async () => {
    await connector.close();
    proxy.close();
    for (const socket of pairs.flat()) socket.destroy();
  });
  const key = connector.keyFor?.('snapshot') ?? '';
  const works = (call: Promise<unknown> | undefined): Promise<true | undefined> =>
    Promise.resolve(call).then(
      () => true,
      () => undefined,
    );
  await connector.set?.(key, Buffer.from('old'));
  const [near, far] = pairs.at(-1) as readonly [Socket, Socket];
  const held: Buffer[] = [];
  near.unpipe(far);
  near.on('data', (bytes: Buffer) => held.push(bytes)).resume();
  await works(connector.evict(key));
  await poll(() => works(connector.exists(key)));
  await connector.evict(key);
  const isSet = await works(connector.set?.(key, Buffer.from('new'), { timeout: 500 }));
  let answers = '';
  far.unpipe(near);
  far.on('data', (bytes: Buffer) => ((answers += String(bytes)), near.write(bytes))).resume();
  far.write(Buffer.concat(held));
  // The answer to the eviction, from Redis, NATS or PostgreSQL. There the connector's cancel may meet it, which is the error 57014.
  await poll(() => /^:[01]\r$|"purged"|DELETE [01]|C57014/m.test(answers) || undefined);
  if (!isSet) await connector.set?.(key, Buffer.from('new'), { timeout: 30_000 });
  return String(await connector.get(key));
}
