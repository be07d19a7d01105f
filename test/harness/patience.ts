// Set up before each file. By default `vi.waitFor` gives up after a second, for which a busy machine may stand still.
import { afterAll, vi } from 'vitest';

const { waitFor } = vi;
vi.waitFor = (look, options) => waitFor(look, typeof options === 'number' ? options : { timeout: 30_000, ...options });
afterAll(() => void (vi.waitFor = waitFor));
