// For the project's own tests: generated programs, each run on a cluster and in plain JavaScript.
export { Differ } from './differ/differ.ts';
export { toldFailedSeed } from './differ/story.ts';
