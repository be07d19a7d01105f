import type { VirtualClock } from '@muster/rexi/testing';
import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import type { Spawned } from './respawner.ts';
import { Respawner } from './respawner.ts';

function started(failures = 0): { clock: VirtualClock; respawner: Respawner<Spawned>; events: string[] } {
  const [clock, events] = [virtualClock(0), [] as string[]];
  const note = (event: string): number => events.push(`${event} ${clock.now()}`);
  const spawn = (): Spawned => {
    if (note('spawn') <= failures) throw new Error('There are no descriptors left.');
    let end: (why: string) => void;
    const ended = new Promise<string>((resolve) => (end = resolve));
    return { child: { pid: 1, kill: () => (note('kill'), end('killed'), true) }, ended };
  };
  const backoff = { first: 10, max: 1_000 };
  const respawner = new Respawner({
    clock,
    backoff,
    checkMs: 100,
    spawn,
    isHung: (ms) => ms > 200,
    died: () => undefined,
  });
  respawner.start();
  return { clock, respawner, events };
}

describe('a child process that is kept running', () => {
  it('is replaced once it has been silent for too long', async () => {
    const { clock, respawner, events } = started();
    await clock.pass(250);
    respawner.heard();
    await clock.pass(250);
    await clock.pass(10);
    expect(events).toEqual(['spawn 0', 'kill 500', 'spawn 510']);
  });

  it('is tried again after growing pauses if it cannot be started', async () => {
    const { clock, events } = started(3);
    await clock.pass(100);
    expect(events).toEqual(['spawn 0', 'spawn 10', 'spawn 30', 'spawn 70']);
  });

  it('is killed if it outstays its close, and is not replaced', async () => {
    const { clock, respawner, events } = started();
    await Promise.all([respawner.close(50), clock.pass(1_000)]);
    expect(events).toEqual(['spawn 0', 'kill 50']);
  });
});
