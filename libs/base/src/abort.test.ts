import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { onAbort } from './abort.ts';

const listeners = (signal: AbortSignal): number => getEventListeners(signal, 'abort').length;

describe('Callbacks for a signal', () => {
  it('run once after the abort, in the order in which they were added', () => {
    const stop = new AbortController();
    const heard: number[] = [];
    for (let i = 0; i < 20; i += 1) onAbort(stop.signal, () => heard.push(i));
    expect(listeners(stop.signal)).toBe(1);
    stop.abort();
    expect(heard).toEqual(Array.from({ length: 20 }, (_, i) => i));
    expect(listeners(stop.signal)).toBe(0);
  });

  it('do not run after their removal, and the last one removes the listener', () => {
    const stop = new AbortController();
    const heard: string[] = [];
    const leave = ['a', 'b'].map((name) => onAbort(stop.signal, () => heard.push(name)));
    leave[0]?.();
    leave[0]?.();
    expect(listeners(stop.signal)).toBe(1);
    leave[1]?.();
    expect(listeners(stop.signal)).toBe(0);
    onAbort(stop.signal, () => heard.push('c'));
    expect(listeners(stop.signal)).toBe(1);
    stop.abort();
    expect(heard).toEqual(['c']);
  });

  it('can be removed during the abort, and can be added twice', () => {
    const stop = new AbortController();
    const heard: string[] = [];
    const twice = (): void => void heard.push('twice');
    const leave = [onAbort(stop.signal, twice), onAbort(stop.signal, twice)];
    leave[0]?.();
    const late = onAbort(stop.signal, () => heard.push('late'));
    onAbort(stop.signal, () => late());
    stop.abort();
    expect(heard).toEqual(['twice', 'late']);
    expect(() => leave[1]?.()).not.toThrow();
  });
});
