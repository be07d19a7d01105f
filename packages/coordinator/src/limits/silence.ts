// Timeouts for silent peers that do not blame the peer if this process itself was paused.
import type { Clock, Timer } from '@muster/base';
import type { Channel, Constants } from '@muster/rexi';

/** Rules for judging the silence of a peer. They are in one object so that test builds can break them. */
export const judging = {
  /**
   * Calls `judge` after `ms` of silence, but only after waiting input was read. When a stopped process continues, its
   * timers fire first, although messages may have arrived meanwhile.
   */
  after(clock: Clock, ms: number, judge: () => void): Timer {
    let over = false;
    const timer = clock.after(ms, () => clock.soon(() => over || judge()));
    return {
      cancel() {
        over = true;
        timer.cancel();
      },
    };
  },

  /** Whether a timer fired so late that this process must have been stopped. Then missing messages prove nothing. */
  isLate(now: number, due: number, { heartbeat }: Pick<Constants, 'heartbeat'>): boolean {
    return now - due > heartbeat;
  },
};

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
