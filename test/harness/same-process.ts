// Set up before each file that shares its process with others. The file fails if it has changed what the next one would find.
import { childrenOf } from '@muster/testkit/chaos';
import { deepStrictEqual } from 'node:assert';
import type { ChildProcess } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { getPriority } from 'node:os';
import { afterAll, vi } from 'vitest';

/** Node loads some globals at their first use, so those that libraries replace are named. */
const replaceable = ['fetch', 'Request', 'Response', 'Headers', 'Date', 'Promise', 'setTimeout', 'setInterval'];

function surroundings() {
  // Libraries listen for the exit from their first use on.
  const events = process.eventNames().filter((name) => name !== 'exit');
  return {
    env: { ...process.env },
    directory: process.cwd(),
    priority: getPriority(),
    exitCode: process.exitCode,
    hasFakeTimers: vi.isFakeTimers(),
    globals: replaceable.map((name) => Reflect.get(globalThis, name) as unknown),
    listeners: Object.fromEntries(events.map((name) => [String(name), process.listenerCount(name)])),
  };
}

const before = surroundings();
const started: ChildProcess[] = [];
const note = (message: unknown): void => void started.push((message as { process: ChildProcess }).process);
subscribe('child_process', note);

// Hooks run in reverse order, so this one follows those of the file.
afterAll(async () => {
  unsubscribe('child_process', note);
  // An object server lives until its owner has gone.
  for (const child of started.splice(0)) if (child.connected && child.spawnargs.includes('--owned')) child.disconnect();
  deepStrictEqual(surroundings(), before);
  const left = (): string[] => [
    ...childrenOf(process.pid).map(({ command }) => command),
    ...process.getActiveResourcesInfo().filter((kind) => /^(TCP|UDP|FSEvent|Stat)/.test(kind)),
  ];
  await vi.waitFor(() => deepStrictEqual(left(), []), { timeout: 60_000 });
});
