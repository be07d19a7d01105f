import { currentOwner } from '../job-contexts.ts';
import { framesOf, here } from './places.ts';

// A cancelled concurrent handler shares its process with its actor, so only the silence of its timers can stop it. Its async context also
// reaches into the clients that it calls, and other handlers may wait for their timers. The stack tells the two apart.

/** Returns a function that says whether the timer that starts now must no longer fire. `isSleep`: it only resolves a promise. */
export function watchMuting(isSleep: boolean): ((timer?: object) => boolean) | undefined {
  const owner = currentOwner();
  if (typeof owner !== 'object' || owner.handler === undefined) return undefined;
  const { handler } = owner;
  const place = here();
  return (timer) => owner.mutes?.(timer) === true && isOwn(framesOf(place), handler, isSleep);
}

/** A timer is a client's if a package or a method has started it, unless it is a sleep that the handler awaits. */
function isOwn(frames: readonly string[], handler: string, isSleep: boolean): boolean {
  const names = frames.flatMap((frame) => /at (.+?) \(/.exec(frame)?.[1] ?? []);
  const at = names.findIndex((name) => name.split(/[ .\]]/).includes(handler));
  if (isSleep && (at === 0 || at === 1 || names[at]?.startsWith('async ') === true)) return true;
  const isMethod = (name: string, index: number): boolean => index !== at && /^new |^(?!Timeout).*\./.test(name);
  return !names.some(isMethod) && !frames.some((frame) => frame.includes('node_modules'));
}
