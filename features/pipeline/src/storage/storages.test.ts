import { suiteFolder } from '@muster/rigs/cleanup';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { MemoryConnector, openConnector } from '@muster/store';
import { describe, it } from 'vitest';
import { type BlockStore } from '../index.ts';
import { SpreadBlocks } from './spread-blocks.ts';
import { storageSuite } from '../testing/index.ts';
import { connectorBlocks } from './connector-blocks.ts';

const tools = { describe, it };
const dir = suiteFolder('muster-batch-');

let opened = 0;
const fresh = (): string => join(dir, `${(opened += 1)}`);
const files = async (directory: string): Promise<BlockStore> =>
  connectorBlocks(await openConnector({ kind: 'file', name: 'file', directory }));

storageSuite(tools, 'a file connector', {
  open: () => files(fresh()),
  count: () => readdirSync(join(dir, `${opened}`)).length,
});

storageSuite(tools, 'a connector that chooses keys itself', {
  open: async () => {
    const part = { config: { kind: 'memory', name: 'a' } };
    return connectorBlocks(await openConnector({ kind: 'multi', name: 'multi', connectors: [part] }));
  },
});

storageSuite(tools, 'a spread over three units with two copies', {
  open: () => {
    const units = ['a', 'b', 'c'].map((name) => [name, connectorBlocks(new MemoryConnector())] as const);
    return new SpreadBlocks({ units: Object.fromEntries(units), copies: 2 });
  },
});

storageSuite(tools, 'a Map', {
  open: () => {
    const blocks = new Map<string, Uint8Array>();
    const each = <T, R>(items: readonly T[], work: (item: T) => R) =>
      Promise.resolve(items.map((item) => ({ ok: true, value: work(item) }) as const));
    return {
      putMany: (items) => each(items, ({ name, bytes }) => void blocks.set(name, bytes)),
      getMany: (items) => each(items, ({ name }) => blocks.get(name)),
      deleteMany: (items) => each(items, ({ name }) => void blocks.delete(name)),
      close: () => Promise.resolve(),
    };
  },
});
