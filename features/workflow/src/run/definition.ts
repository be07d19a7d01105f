/** `defineRun`, with which a module exports a workflow for `muster run`, and the search for such exports. */
import type { Engine } from './engine.ts';

/** Marks what `defineRun` returns. A registered symbol, so that two copies of this package understand each other. */
const runMark: unique symbol = Symbol.for('muster.run');

/** A run as its module exports it. */
export interface RunDefinition {
  readonly [runMark]: true;
  readonly define: (engine: Engine, args: never) => void | Promise<void>;
}

/**
 * Describes a run for `muster run FILE`. Export it from the module that has the checkpoints.
 * @example
 * export const release = defineRun((engine, { version }) => {
 *   engine.register('build', { args: { version } });
 *   engine.register('publish');
 * });
 */
export function defineRun<Args = unknown>(define: (engine: Engine, args: Args) => void | Promise<void>): RunDefinition {
  return Object.freeze({ [runMark]: true as const, define });
}

/** The runs of a module by name. */
export function runsIn(module: object): Map<string, RunDefinition> {
  const found = Object.entries(module).filter(
    (entry): entry is [string, RunDefinition] =>
      typeof entry[1] === 'object' && entry[1] !== null && runMark in entry[1],
  );
  return new Map(found);
}
