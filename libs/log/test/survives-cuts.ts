import assert from 'node:assert/strict';
import type { LogStore } from '../src/log.ts';

/**
 * Appends through connections that are repeatedly cut, while another store follows the log. Every append must be stored
 * once and in order, even if its answer was lost, and the follower must see all of them.
 */
export async function survivesCuts(store: LogStore, proxy: { cut(): void }): Promise<void> {
  const [writer, reader] = [store.open('cut'), store.open('cut')];
  const count = 200;
  const followed: string[] = [];
  const following = (async () => {
    for await (const { value } of reader.follow()) if (followed.push(String(value)) === count) return;
  })();
  for (let n = 0; n < count; n += 1) {
    const appending = writer.append([Buffer.from(`${n}`)], { after: n });
    // Cuts some connections before the request was sent, and others before the answer arrived.
    if (n % 20 === 10)
      for (let turn = 0; turn < n / 20; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    if (n % 20 === 10) proxy.cut();
    assert.equal(await appending, n + 1);
  }
  await following;
  assert.deepEqual(
    followed,
    Array.from({ length: count }, (_, n) => `${n}`),
  );
}
