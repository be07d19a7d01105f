/* oxlint-disable no-restricted-globals, no-restricted-imports -- the shell that owns this process's clock, without loading more than it needs */
/**
 * The reaper: a small process next to each agent that kills the executors of an agent that died or stopped. It has its
 * own session, and ignores the signals with which a terminal or a service manager ends the agent.
 */
import { rm } from 'node:fs/promises';
import { Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import type { Clock } from '@muster/rexi';
import { removeGroups } from './groups.ts';
import { processes } from './processes.ts';
import type { ReaperEffect, ReaperEvent, ReaperState, WatchedTree } from './reaper-core.ts';
import { interval, newReaper, reap } from './reaper-core.ts';
import type { ToReaper } from './messages.ts';
import { lines } from './messages.ts';
import { removeTree } from './remove-tree.ts';
import { signalTrees } from './suspend.ts';

const clock: Clock = {
  now: () => performance.now(),
  after(ms, fire) {
    const timer = setTimeout(fire, ms);
    return { cancel: () => clearTimeout(timer) };
  },
  soon: (run) => void setImmediate(run),
};

const [addon] = process.argv.slice(2);
if (addon !== undefined) processes.useAddon?.(addon);
const treeKiller = processes.killer(clock);
const pipe = new Socket({ fd: 3, readable: true, writable: true });
let state: ReaperState = newReaper(clock.now());
let tickTimer: NodeJS.Timeout | undefined;
let hasEnded = false;
let graceMs = 0;

function handle(event: ReaperEvent): void {
  const [next, effects] = reap(state, event);
  state = next;
  for (const effect of effects) perform(effect);
}

function perform(effect: ReaperEffect): void {
  if (effect.do === 'answer') pipe.write(`${JSON.stringify(effect.message)}\n`);
  else if (effect.do === 'kill') void kill(effect);
  else if (effect.do === 'reap') void finish(effect);
  else
    signalTrees(
      effect.trees.map(({ prey }) => prey),
      effect.do === 'suspend' ? 'SIGSTOP' : 'SIGCONT',
    );
}

async function kill({ trees, why }: Extract<ReaperEffect, { readonly why: string }>): Promise<void> {
  await Promise.all(trees.map(({ prey }) => treeKiller.kill(prey)));
  await Promise.all(trees.map(({ prey }) => removeGroups(prey, clock)));
  // A service need not close its cluster before it ends.
  const isUsual = state.patience !== undefined && hasEnded;
  if (trees.length > 0 && !isUsual) process.stderr.write(`The reaper killed ${trees.length} executors: ${why}.\n`);
}

async function finish(effect: Extract<ReaperEffect, { readonly do: 'reap' }>): Promise<void> {
  const { dirs, trees } = effect;
  if (hasEnded && trees.length > 0) await whenEnded(trees, clock.now() + graceMs);
  await kill(effect);
  // Tries the quick `rm` first, since nothing else is left to do. The node's next start retries, and reports what
  // stays.
  await Promise.allSettled(dirs.map((dir) => rm(dir, { recursive: true, force: true }).catch(() => removeTree(dir))));
  process.exit(0);
}

/**
 * Waits until the trees have ended, or until `until`. It polls, since most executors are idle and end at once, and a
 * reader of the service's output also waits for this process.
 */
async function whenEnded(trees: readonly WatchedTree[], until: number): Promise<void> {
  while (clock.now() < until && !haveEnded(trees))
    await new Promise((go) => void setTimeout(go, Math.min(until - clock.now(), Math.max(5, processes.viewPauseMs))));
}

function haveEnded(trees: readonly WatchedTree[]): boolean {
  try {
    const view = processes.view();
    return trees.every(({ prey }) => view.hasEnded(prey.pid));
  } catch {
    return false; // They get all of their time.
  }
}

function handleMessage(word: ToReaper): void {
  handle({ type: 'message', message: word, now: clock.now() });
  if (word.type !== 'hello') return;
  graceMs = word.graceMs ?? 0;
  clearInterval(tickTimer);
  tickTimer = setInterval(() => handle({ type: 'tick', now: clock.now() }), interval(word.lease));
}

function closed(): void {
  hasEnded = true;
  handle({ type: 'closed' });
}

for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGUSR2'] as const) process.on(signal, () => undefined);
process.stderr.on('error', () => undefined);
pipe.setEncoding('utf8');
pipe.on('end', closed).on('close', closed).on('error', closed);
pipe.on('data', lines((line) => handleMessage(JSON.parse(line) as ToReaper)) as (chunk: string | Buffer) => void);
