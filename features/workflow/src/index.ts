/** The entry point of the workflow feature for other parts of Muster: the public API, and what the commands need. */

export * from './public.ts';

// For the commands `muster run` and `muster runs`.
export { runsIn } from './run/definition.ts';
export { levels } from './run/lines.ts';
export { resultOf } from './run/run-handle.ts';
