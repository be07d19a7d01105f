import type { Held } from './held.ts';
import { isLog, type Places } from './places.ts';

/** Those of the messages that the server has deleted from a stream that is no log, since no group needs them any more. */
export async function deleted(places: Places, topic: string, all: readonly Held[]): Promise<readonly Held[]> {
  const isLeft = await Promise.all(all.map(({ place }) => places.has(topic, place)));
  const absent = all.filter((_, at) => !isLeft[at]);
  // A move deletes the stream and gives its messages other places, while other groups still need them.
  const stream = absent.length > 0 ? await places.info(topic) : undefined;
  return stream && !isLog(stream) ? absent : [];
}
