import { expect, it } from 'vitest';
import type { LogBackend, Span } from '../backend/backend.ts';
import { BackedLogs } from '../backend/backed-logs.ts';
import type { LogStore } from '../log.ts';
import { MemoryBackend } from '../stores/memory.ts';
import { logSuite } from './index.ts';

/** Sentences of the suite that do not hold for a store, or not within `ms`. */
async function failures(makeBackend: () => LogBackend, ms: number): Promise<string[]> {
  const tests: [string, () => Promise<void>][] = [];
  const tools = {
    describe: (_: string, body: () => void) => body(),
    it: (name: string, body: () => Promise<void>) => void tests.push([name, body]),
  };
  const open = (): LogStore => new BackedLogs({ name: 'it', reach: 'process', backend: makeBackend() });
  logSuite(tools, 'it', { open, seeds: [1] });
  const failed: string[] = [];
  const late = (): Promise<never> => new Promise((_, reject) => setTimeout(reject, ms).unref());
  for (const [name, body] of tests) await Promise.race([body(), late()]).catch(() => failed.push(name));
  return failed;
}

class WithoutFence extends MemoryBackend {
  override async append(log: string, record: Uint8Array, span: Span): Promise<boolean> {
    const taken = await super.append(log, record, span);
    return taken || span.first === 2;
  }
}

class TrimsAll extends MemoryBackend {
  override async trim(log: string, upTo: number): Promise<void> {
    await (upTo > 100 ? super.remove(log) : super.trim(log, upTo));
  }
}

class NeverWakes extends MemoryBackend {
  override watch(): () => void {
    return () => undefined;
  }
}

class MixesLogs extends MemoryBackend {
  override append(log: string, record: Uint8Array, span: Span): Promise<boolean> {
    return super.append(log.toLowerCase(), record, span);
  }
}

it('The suite has nothing against a store that is right', async () => {
  expect(await failures(() => new MemoryBackend(), 30_000)).toEqual([]);
});

it.each([
  [
    'lets two writers append behind the same position',
    WithoutFence,
    'lets one of two writers append behind the same position',
  ],
  [
    'forgets its end when all was trimmed',
    TrimsAll,
    'keeps the newest entry and the positions, however much is trimmed',
  ],
  ['does not wake its followers', NeverWakes, 'gives followers what is there, and then what comes'],
  ['takes two names for one', MixesLogs, 'keeps logs apart, whatever their names are'],
])('The suite finds a store that %s', async (_, Broken, sentence) => {
  expect(await failures(() => new Broken(), 500)).toContain(sentence);
});
