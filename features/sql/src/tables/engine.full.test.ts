import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { JobContext } from '@muster/worker/jobs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Engine } from './engine.ts';

const tmpDir = join(tmpdir(), 'executor', 'job');
const ctx = { tmpDir, local: (_: string, load: () => unknown) => load() } as unknown as JobContext;

describe('The DuckDB that writes the rows of shards and exchanges', () => {
  it.each([false, true])('has no threads whose writes can deadlock after a failure; sealed: %s', async (isSealed) => {
    const engine = await Engine.of(ctx, {}, { isSealed });
    onTestFinished(() => engine.close());
    using session = await engine.connect();
    expect(await session.value("current_setting('async_threads')::INT")).toBe(0);
  });
});
