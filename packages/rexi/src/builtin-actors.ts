// The names and rules that nodes know of Muster's built-in actors. A user's actor may have one of these names.

/** The messages with which Muster finds out whether a node has runs or pipelines. */
export const firstQuestions: ReadonlySet<string> = new Set(['runs.runs', 'catalog.ask']);

/** By kind: the features that a node with such actors lists in `uses`. */
export const featuresOfKinds: ReadonlyMap<string, string> = new Map([
  ['catalog', 'pipelines'],
  ['runs', 'runs'],
]);
