import type { Channel, Clock, Constants, Timer } from '@muster/rexi';
import { judging } from '../limits/silence.ts';

/** Aborts a link after `bound` ms of silence. By then, the node's lease has ended all jobs of the session. */
export function cutWhenSilent(
  channel: Channel,
  bound: number,
  { clock, constants }: { readonly clock: Clock; readonly constants: Constants },
): Timer {
  let timer: Timer | undefined;
  const check = (due: number): void => {
    if (channel.ended) return;
    const now = clock.now();
    const late = judging.isLate(now, due, constants);
    const left = channel.heard + bound - now;
    // A late timer means that this process was stopped. Waiting messages are read before the node is judged.
    if (left <= 0 && !late) return channel.abort(`the node was silent for ${Math.round(bound)} ms`);
    const wait = left > 0 ? left : constants.heartbeat;
    timer = judging.after(clock, wait, () => check(now + wait));
  };
  check(clock.now());
  return { cancel: () => timer?.cancel() };
}
