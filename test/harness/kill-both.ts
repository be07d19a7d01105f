import { isStopped } from '@muster/testkit/chaos';
import { readFileSync, readdirSync, readlinkSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Coordinator } from './coordinator.ts';
import { until } from './wait.ts';

/** How long a node on a busy machine may take to answer a heartbeat. */
const answerMs = 100;

/**
 * Kills a coordinator and its guardian at once, and returns when. If an answer is unread at the guardian, the kernel resets its link
 * and does not close it. So none is, unless `deliver` sends one.
 */
export async function killBoth(coordinator: Coordinator, deliver?: () => void): Promise<number> {
  // Stopped first: a busy machine lets a coordinator start another guardian between two signals.
  coordinator.signal('SIGSTOP');
  const guardian = await coordinator.guardian();
  await until('the guardian is stopped at the right moment', async () => {
    process.kill(guardian, 'SIGSTOP');
    await until('the guardian is stopped', () => isStopped(guardian));
    deliver?.();
    await sleep(answerMs);
    const isRight = hasUnread(guardian) === (deliver !== undefined);
    if (!isRight && deliver === undefined) process.kill(guardian, 'SIGCONT');
    return isRight;
  });
  process.kill(guardian, 'SIGKILL');
  return coordinator.signal('SIGKILL');
}

/** Whether bytes wait in one of the TCP sockets of a stopped process. */
function hasUnread(pid: number): boolean {
  const own = new Set(readdirSync(`/proc/${pid}/fd`).map((fd) => readlinkSync(`/proc/${pid}/fd/${fd}`)));
  return readFileSync(`/proc/${pid}/net/tcp`, 'utf8')
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .some((fields) => own.has(`socket:[${fields[9]}]`) && !fields[4]?.endsWith(':00000000'));
}
