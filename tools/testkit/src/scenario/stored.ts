// Part of the simulation's scenario `objects`: callers put, get and drop values in the shared store.
import type { Facts } from '../history/history.ts';
import { contentOf } from './object-jobs.ts';
import { repeat, type CoordinatorRun } from './workload.ts';

const kinds = { put: 3, get: 5, drop: 1 };

/** Maximum number of remembered values. They may no longer exist. */
const max = 24;

/** Timeout of a get in ms, shorter than the answer of a slow store. */
const timeout = 500;

/** Puts, gets and drops values in a store beside the cluster. Later incarnations of the process read them too. */
export function stored(life: CoordinatorRun): void {
  repeat(life, 800, () => void use(life, life.random.weighed(kinds)));
}

async function use(life: CoordinatorRun, what: keyof typeof kinds): Promise<void> {
  const { random, keys, store } = life;
  if (what === 'put') return put(life);
  const key = keys.length === 0 ? undefined : random.pick(keys);
  if (key === undefined) return;
  if (what === 'get') {
    return told(life, what, key, async () => {
      const content = String(await store.get(key, { timeout }));
      return { size: content.length, whole: content === contentOf(content.split('/')[0] ?? '', content.length) };
    });
  }
  life.note('stored-drop', { key });
  return told(life, what, key, async () => (await store.drop(key), {}));
}

async function put(life: CoordinatorRun): Promise<void> {
  const { random, keys, store, next } = life;
  const size = random.pick([1, 900, 70_000]);
  return told(life, 'put', undefined, async () => {
    const { key } = await store.put(contentOf(`value ${next()}`, size));
    keys.push(key);
    if (keys.length > max) keys.shift();
    return { key, size };
  });
}

async function told(
  life: CoordinatorRun,
  what: string,
  key: string | undefined,
  ask: () => Promise<Facts>,
): Promise<void> {
  const began = life.coordinator.process.now;
  try {
    life.note('stored-told', { what, key, began, ...(await ask()) });
  } catch (error) {
    const code = (error as { code?: unknown }).code;
    life.note('stored-told', { what, key, began, refused: typeof code === 'string' ? code : String(error) });
  }
}
