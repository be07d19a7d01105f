// The testkit's entry point for the project's own tests: it runs generated programs on a cluster and in plain
// JavaScript.
export { Differ } from './differ/differ.ts';
export { toldFailedSeed } from './differ/story.ts';
