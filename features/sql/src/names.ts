// Keeps a shard id with `..` from leading a database's path or URL to another database.
import { badOptions, shown } from '@muster/base';
import type { Replica } from './driver.ts';

/** Checks a path or URL that a user's function has built around the id of a shard. A function that returns the id itself means it as a path. */
export function withIdAsName(place: string, { shard }: Replica): string {
  if (typeof shard !== 'string' || !/(?:^|[/\\])\.\.(?:[/\\]|$)/.test(shard)) return place;
  if (place === shard || !String(place).includes(shard)) return place;
  throw badOptions(
    `The id of the shard ${shown(shard)} would lead to another database; give it another id, or encode it in the name.`,
  );
}
