import type { Clock, Constants, Timer } from '@muster/rexi';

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
