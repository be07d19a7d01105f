// Exports the failpoint checks: those of `on.ts` in test builds, otherwise those of `off.ts`, as Node's export
// conditions select. It is a file of its own, so that a process can use them without loading the whole package.
export { chance, spoil } from '#chance';
