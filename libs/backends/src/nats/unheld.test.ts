import { expect, it, onTestFinished } from 'vitest';
import { unheld } from './unheld.ts';

async function laterTimer(): Promise<NodeJS.Timeout> {
  await Promise.resolve();
  const timer = setTimeout(() => {}, 60_000);
  onTestFinished(() => clearTimeout(timer));
  return timer;
}

it('lets go of the timers that an opening starts, and of none that others start meanwhile', async () => {
  const timers = await Promise.all([unheld(laterTimer), laterTimer(), unheld(() => laterTimer().then(laterTimer))]);
  expect(timers.map((timer) => timer.hasRef())).toEqual([false, true, false]);
});
