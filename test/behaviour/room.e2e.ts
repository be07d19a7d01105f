import { describe, expect, it } from 'vitest';
import { Project } from '../harness/project.ts';

const actors = `
  import { actor } from 'muster/jobs';
  const handlers = {
    add: async ({ items }, item) => ({ count: items.push(item), pid: process.pid }),
    fail: async () => { throw new Error('on purpose'); },
    hang: () => (writeFileSync('hangs', ''), whenThere('never')),
  };
  const kind = (options) => actor({ init: () => ({ items: [] }), handlers, ...options });
  export const cart = kind({ finishMs: 2_000 });
  export const alone = kind({ isolation: 'exclusive' });
  export const limited = kind({ limits: { cpu: 100 } });
  export const small = kind({ limits: { memory: 2 ** 30 } });
  export const stubborn = kind({ stopMs: 200, idleMs: 1_000, terminate: () => new Promise(() => {}) });
  export const price = async () => process.pid;`;

const parents = `
  export const countWords = async (text) => text.split(' ').length;
  export async function countAll(texts, { cluster }) {
    const counts = await Promise.all(texts.map((text) => cluster.jobs.countWords(text)));
    return counts.reduce((sum, count) => sum + count, 0);
  }
  // With that option, a call takes the way of all other requests.
  export const descend = async (depth, { cluster }) => (depth === 0 ? 0 : 1 + (await cluster.jobs.descend(depth - 1, { messageTimeout: 600_000 })));`;

describe('On a node that is full of actors', { timeout: 120_000 }, () => {
  it('further ones share a process unless their kind forbids it, calls still run, and no actor loses its state', async () => {
    const { output, errors } = await new Project(actors).run(
      `const addAll = () => Promise.all(Array.from({ length: 20 }, (_, n) => cluster.actors.cart('key ' + n).add('tea')));
      const first = await addAll();
      const pids = new Set(first.map(({ pid }) => pid));
      const refusal = (kind) => cluster.actors[kind]('key').add('tea').catch(({ code }) => code);
      console.log(pids.size, pids.has(await cluster.jobs.price()), await refusal('alone'), await refusal('limited'), await refusal('small'));
      await cluster.actors.cart('another').fail().catch(() => {});
      console.log((await addAll()).every(({ count, pid }, n) => count === 2 && pid === first[n].pid));`,
      { options: { executors: 2 } },
    );
    expect(output.trim().split('\n')).toEqual(['3 false overloaded overloaded overloaded', 'true']);
    expect(errors.match(/isolation: 'shared'.*/g)).toEqual([expect.stringContaining('kind="cart"')]);
  });

  it('a handler that ignores its cancel in the extra process crashes its actor, and the others keep their state', async () => {
    const { output } = await new Project(actors).run(
      `const add = (key) => cluster.actors.cart(key).add('tea');
      for (const key of ['first', 'stays', 'hangs']) await add(key);
      const caller = new AbortController();
      cluster.actors.cart('hangs').hang(undefined, { signal: caller.signal }).catch(() => {});
      await whenThere('hangs');
      caller.abort();
      console.log((await add('hangs')).count, (await add('stays')).count);
      await cluster.close();`,
      { options: { executors: 1 } },
    );
    expect(output.trim()).toBe('1 2');
  });

  it('one that does not end in the extra process is given up without its neighbours', async () => {
    const { output } = await new Project(actors).run(
      `await cluster.actors.cart('first').add('tea');
      const stays = () => cluster.actors.stubborn('stays').add('tea');
      const { pid } = await stays();
      await cluster.actors.stubborn('hangs').add('tea');
      let isDown = false;
      cluster.actor('stubborn', 'hangs').monitor().down.then(() => (isDown = true));
      for (const until = Date.now() + 30_000; !isDown && Date.now() < until; await sleep(50)) await stays();
      console.log(isDown, (await stays()).pid === pid);
      process.exit();`,
      { options: { executors: 1 } },
    );
    expect(output.trim()).toBe('true true');
  });
});

describe('A handler that is out of time in a shared process', { timeout: 120_000 }, () => {
  const jobs = `
    import { once } from 'node:events';
    import { watch } from 'node:fs';
    import { setTimeout as pause } from 'node:timers/promises';
    import { actor } from 'muster/jobs';
    const handlers = {
      add: async (state) => ({ count: (state.count += 1), pid: process.pid }),
      waitsForEver: () => (writeFileSync('begun', ''), new Promise(() => {})),
      sleeps: async () => (writeFileSync('begun', ''), await pause(600_000)),
      async polls() { for (writeFileSync('begun', ''); ; ) await new Promise((resolve) => setTimeout(resolve, 10)); },
      async listens() {
        const watcher = watch('input');
        writeFileSync('begun', '');
        await once(watcher, 'change');
        watcher.close();
        writeFileSync('effect', '');
      },
    };
    // Within that time the process must show that it is not blocked, also on a busy machine.
    const kind = { isolation: 'shared', finishMs: 2_000, init: () => ({ count: 0 }), handlers };
    export const plain = actor(kind);
    export const movable = actor({ ...kind, snapshot: (state) => state, restore: (_, state) => state });`;
  const leave = `
    const { existsSync: exists, rmSync: remove } = await import('node:fs');
    writeFileSync('input', '');
    async function leave(actor, handler) {
      const caller = new AbortController();
      actor[handler](undefined, { signal: caller.signal }).catch(() => {});
      await whenThere('begun');
      remove('begun');
      caller.abort();
    }`;
  const options = { executors: 1, temporary: true };

  it.each(['waitsForEver', 'sleeps', 'polls'])('costs only its own actor the state if it %s', async (handler) => {
    const { output, errors } = await new Project(jobs).run(
      `${leave}
      const [stuck, neighbour] = ['stuck', 'neighbour'].map((key) => cluster.actors.plain(key));
      const before = [await stuck.add(), await neighbour.add()];
      await leave(stuck, '${handler}');
      console.log(before[0].pid === before[1].pid, (await stuck.add(undefined, { timeout: 60_000 })).count, (await neighbour.add()).count);
      await cluster.close();`,
      { options },
    );
    expect(output.trim(), errors).toBe('true 1 2');
  });

  it('keeps its actor from restarting while it can still be woken', async () => {
    const { output, errors } = await new Project(jobs).run(
      `${leave}
      const [stuck, neighbour] = ['stuck', 'neighbour'].map((key) => cluster.actors.plain(key));
      await Promise.all([stuck.add(), neighbour.add()]);
      const { down } = cluster.actor('plain', 'stuck').monitor();
      await leave(stuck, 'listens');
      await down;
      const early = await stuck.add(undefined, { timeout: 1_000 }).catch(({ code }) => code);
      writeFileSync('input', 'now');
      console.log(early, (await stuck.add()).count, exists('effect'), (await neighbour.add()).count);
      await cluster.close();`,
      { options },
    );
    expect(output.trim(), errors).toBe('deadline 1 true 2');
  });

  it('ends with that process once the other actors have moved out', async () => {
    const { output, errors } = await new Project(jobs).run(
      `${leave}
      const [stuck, neighbour] = ['stuck', 'neighbour'].map((key) => cluster.actors.movable(key));
      const [{ pid }] = await Promise.all([stuck.add(), neighbour.add()]);
      await leave(stuck, 'listens');
      await stuck.add();
      const after = await neighbour.add();
      console.log(exists('/proc/' + pid), after.count);
      await cluster.close();`,
      { options },
    );
    expect(output.trim(), errors).toBe('false 2');
  });
});

it('A burst of parents finishes, also if their children are calls of the same job', { timeout: 180_000 }, async () => {
  const { output, errors } = await new Project(parents).run(
    `const burst = async (call) => [...new Set(await Promise.all(Array.from({ length: 100 }, call)))];
    console.log(await burst(() => cluster.jobs.countAll(['one two', 'three'])), await burst(() => cluster.jobs.descend(2)));`,
  );
  expect(output.trim(), errors).toBe('[ 3 ] [ 2 ]');
});

it('A burst of parents that actors call finishes', { timeout: 180_000 }, async () => {
  const { output, errors } = await new Project(`${parents}
    import { actor } from 'muster/jobs';
    const handlers = { count: (_, texts, { cluster }) => cluster.jobs.countAll(texts) };
    export const book = actor({ isolation: 'shared', init: () => ({}), handlers });`).run(
    `const count = (_, n) => cluster.actors.book('key ' + n).count(['one two', 'three']).catch(({ code }) => code);
    console.log([...new Set(await Promise.all(Array.from({ length: 100 }, count)))]);`,
  );
  expect(output.trim(), errors).toBe('[ 3 ]');
});

it('A burst of workflows finishes, also if their steps have children', { tags: 'long', timeout: 180_000 }, async () => {
  const { output, errors } = await new Project(`${parents}
    import { checkpoint } from '@muster/workflow/jobs';
    export { runs } from '@muster/workflow/jobs';
    export const step = checkpoint(async (_, { cluster }) => void (await cluster.jobs.countWords('one two')));`).run(
    `const { Engine } = await import('@muster/workflow');
    const run = async (_, n) => {
      const engine = new Engine(cluster, { run: 'run-' + n });
      engine.register('step');
      return (await engine.execute().done).status;
    };
    console.log([...new Set(await Promise.all(Array.from({ length: 100 }, run)))]);
    await cluster.close();`,
    { options: { temporary: true } },
  );
  expect(output.trim(), errors).toBe("[ 'completed' ]");
});
