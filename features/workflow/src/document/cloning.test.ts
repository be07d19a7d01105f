import { inspect } from 'node:util';
import { deserialize, serialize } from 'node:v8';
import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads';
import { describe, expect, it } from 'vitest';
import { Document } from './document.ts';
import type { DocumentNode } from './queries.ts';

/** How often a transaction runs that uses a node, while another one adds a field to it. */
async function runsWith(use: (node: DocumentNode) => void): Promise<number> {
  const document = new Document();
  await document.update((change) => void change.insert(change.root, { name: 'image', fields: { side: 8 } }));
  let runs = 0;
  await document.update(async (change) => {
    const node = await change.one('/image');
    use(node);
    if ((runs += 1) === 1) await document.update((other) => other.set(node.id, { depth: 3 }));
    change.set(node.id, { pixels: 64 });
  });
  return runs;
}

describe('A node that a transaction has read', () => {
  it('can be posted to a thread or serialized, and all its fields then count as read', async () => {
    const runs = await runsWith((node) => {
      const { port1, port2 } = new MessageChannel();
      port1.postMessage([node]);
      expect(receiveMessageOnPort(port2)?.message).toMatchObject([{ name: 'image', fields: { side: 8 } }]);
      port1.close();
      expect(deserialize(serialize(node))).toEqual(node);
    });
    expect(runs).toBe(2);
  });

  it('otherwise leaves the fields that were not looked at to others', async () => {
    expect(await runsWith(({ id, name, fields }) => expect([id, name, fields['side']]).toContain(8))).toBe(1);
  });

  it('is printed with its values', async () => {
    await runsWith((node) => expect(inspect(node)).toContain('side: 8'));
  });
});
