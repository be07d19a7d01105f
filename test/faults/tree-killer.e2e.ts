import { isAlive } from '@muster/testkit/chaos';
import type { ChildProcess } from 'node:child_process';
import { spawn, spawnSync } from 'node:child_process';
import { systemClock } from '@muster/rexi';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { ProcessTree } from '@muster/worker/processes';
import { processes, statOf } from '@muster/worker/processes';
import { eventually, marked, sweep } from '../harness/executor-rig.ts';

/** A clock of which the process dies after its first turn: what it was to do later it never does. */
const mortal = {
  now: () => performance.now(),
  after: () => ({ cancel: () => undefined }),
  soon: (run: () => void) => void setImmediate(run),
};

/** Says how much a process that ends itself stands back while it is at it, and whether it may change that at all. */
const lastWords = `
  import { getPriority, setPriority } from 'node:os';
  import { processes } from ${JSON.stringify(new URL('../../lib/worker/reaper/processes.js', import.meta.url))};
  let may = true;
  setPriority(11);
  try { setPriority(10); } catch { may = false; }
  process.kill = () => process.stdout.write(JSON.stringify({ may, niceness: getPriority() }));
  processes.killOwn({ pid: process.pid, start: 0, marker: 'MUSTER_EXECUTOR=none' });
`;

let scenes = 0;

const spinning = '(setsid sleep 3600 &) ; while :; do :; done';
const waiting = '(setsid sleep 3600 &) ; sleep 3600';

/** A leader, and one that has left its session and its parent: only the marker tells of it. */
class Scene implements Disposable {
  readonly node: string = `h${process.pid}-${(scenes += 1)}`;
  readonly leader: ChildProcess;

  constructor(script: string) {
    this.leader = spawn('sh', ['-c', script], {
      detached: true,
      stdio: 'ignore',
      env: { ...process.env, MUSTER_EXECUTOR: `${this.node}/0-1` },
    });
  }

  get prey(): ProcessTree {
    const pid = this.leader.pid as number;
    return { pid, start: statOf(pid)?.start ?? 0, marker: `MUSTER_EXECUTOR=${this.node}/0-1` };
  }

  get escaped(): number | undefined {
    return marked(this.node).find((pid) => statOf(pid)?.group === pid && pid !== this.leader.pid);
  }

  get left(): number[] {
    return marked(this.node).filter(isAlive);
  }

  [Symbol.dispose](): void {
    sweep(this.node, '/nowhere');
  }
}

async function started(script = spinning): Promise<Scene & { readonly escaped: number }> {
  const scene = new Scene(script);
  await eventually('one has escaped', () => scene.escaped !== undefined);
  return scene as Scene & { readonly escaped: number };
}

describe('what has left the group and the parent of a process that is killed', () => {
  let struck: number[] = [];

  beforeEach(() => {
    struck = [];
    const kill = process.kill.bind(process);
    vi.spyOn(process, 'kill').mockImplementation((pid, signal) => {
      struck.push(pid);
      return kill(pid, signal);
    });
  });
  afterEach(() => void vi.restoreAllMocks());

  it('is killed first, so that it does not survive if the killer dies after that', async () => {
    using scene = await started();
    void processes.killer(mortal).kill(scene.prey);
    await eventually('nothing is left', () => scene.left.length === 0);
  });

  it('dies before the leader, whose watchdog is there for it as long as it lives', async () => {
    using scene = await started();
    const { escaped } = scene;
    void processes.killer(mortal).kill(scene.prey);
    await eventually('nothing is left', () => scene.left.length === 0);
    expect(struck.slice(0, 2)).toEqual([escaped, -(scene.leader.pid as number)]);
  });

  it('dies alone before the leader, which sees no child of its own group die', async () => {
    using scene = await started(waiting);
    const { escaped } = scene;
    await eventually('the leader waits for its child', () => scene.left.length === 3);
    void processes.killer(mortal).kill(scene.prey);
    await eventually('nothing is left', () => scene.left.length === 0);
    expect(struck.slice(0, 2)).toEqual([escaped, -(scene.leader.pid as number)]);
  });

  it('dies with the first blow on each of many, all of which are looked for at once', async () => {
    using first = await started();
    using second = await started();
    const treeKiller = processes.killer(mortal);
    for (const { prey } of [first, second]) void treeKiller.kill(prey);
    await eventually('nothing is left', () => [...first.left, ...second.left].length === 0);
  });

  it('is struck once by a process that ends itself, which does not wait for its dying', async () => {
    using scene = await started();
    const { escaped, prey } = scene;
    // Dying takes its time.
    vi.mocked(process.kill).mockImplementation((pid) => {
      struck.push(pid);
      return true;
    });
    processes.killOwn(prey);
    vi.restoreAllMocks();
    expect(struck).toEqual([escaped, -(scene.leader.pid as number)]);
  });
});

describe('a process that has started nothing', () => {
  it('is struck before anything is looked for, and what carries its marker all the same dies after it', async () => {
    using scene = new Scene('while :; do :; done');
    const { prey, leader } = scene;
    const stray = spawn('sleep', ['3600'], {
      stdio: 'ignore',
      env: { ...process.env, MUSTER_EXECUTOR: `${scene.node}/0-1` },
    });
    await eventually('both are there', () => scene.left.length === 2);
    const kill = vi.spyOn(process, 'kill');
    onTestFinished(() => kill.mockRestore());
    await processes.killer(systemClock).kill(prey);
    expect(kill.mock.calls.slice(0, 2).map(([pid]) => pid)).toEqual([-(leader.pid as number), stray.pid]);
    expect(scene.left).toEqual([]);
  });
});

describe('a process that ends itself', () => {
  it('stands back behind nobody in that, where it may', () => {
    const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', lastWords], { encoding: 'utf8' });
    const { may, niceness } = JSON.parse(stdout) as { may: boolean; niceness: number };
    expect(niceness).toBe(may ? 0 : 11);
  });
});
