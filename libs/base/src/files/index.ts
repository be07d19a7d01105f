// Tools for files, which work alike on every system. What differs between systems is in `../os`.
//
//   flush.ts               replaces a file in one step, and waits until the disk has it
//   make-directory.ts      creates a directory that only its owner can enter
//   private-directory.ts   also checks one that exists already
//   privacy.ts             decides whether others can read a file, and reads secrets
//   bundled.ts             finds Muster's own files, or says why they cannot run
//   pinned-build.ts          keeps those files for later processes, in case another build is installed
//   project.ts             finds the project around a folder
//   state-folder.ts        finds the folder in which `Cluster.start` keeps state
export { expectNode, expectNodeForJobs, ownFile, withRequire } from './bundled.ts';
export { flush, flushPath, replaceFile, replaceUnflushed, whenFree } from './flush.ts';
export { PinnedBuild } from './pinned-build.ts';
export { makeDirectory } from './make-directory.ts';
export { ownUser, privacyOf, readSecretFile, warnOnce } from './privacy.ts';
export { privateDirectory } from './private-directory.ts';
export { projectAroundOutput, projectOf, sourceProjectOf } from './project.ts';
export { defaultFolder, holdsState, isMissingInProduction, movedFile, nodeId } from './state-folder.ts';
