/** Loads the library `@redis/client`, and creates its clients without repeating its slow set-up. */
import type * as Redis from '@redis/client';
import { importPeer } from '../import-peer.ts';

type Client = ReturnType<typeof Redis.createClient>;

/** The library's `createClient` builds a class with all commands whenever the settings differ from the last, which blocks the thread for 0.1 s. */
let create: ((settings: object) => Client) | undefined;

function creatorOf(library: typeof Redis): (settings: object) => Client {
  return (create ??= library.RedisClient.factory());
}

/** Loads the Redis client library, and does the blocking set-up of a first connection in advance. @throws like `importPeer` */
export async function loadClient(user: string): Promise<typeof Redis> {
  const library = await importPeer(user, '@redis/client', () => import('@redis/client'));
  creatorOf(library);
  return library;
}

export function createClient(library: typeof Redis, settings: object): Client {
  return creatorOf(library)(settings);
}
