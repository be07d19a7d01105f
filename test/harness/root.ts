import { fileURLToPath } from 'node:url';

/** The repository. */
export const root: string = fileURLToPath(new URL('../..', import.meta.url));

/** The URL of the built program of executors, for tests that start a pool without a node. */
export const program: string = new URL('../../lib/worker/executor/main.js', import.meta.url).href;
