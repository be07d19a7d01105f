// Internal exports for the packages in `tools`. Users do not get these names.
export { announcementFile, shardsFile } from './managed/announcement.ts';
export type { Announcement } from './managed/announcement.ts';
export { beginBuild, callers, forgetBuild, isBuilderCode, suspectBuild } from './managed/building.ts';
export { ClusterDirectory } from './managed/directory.ts';
export { InProcessNodes } from './managed/in-process.ts';
export type { NodeSettings } from './managed/in-process.ts';
export { moduleOf } from './managed/jobs-module.ts';
export { keptDirectory, neededNodes, nodesIn, sharedSnapshots } from './managed/kept-directory.ts';
export { Lifecycle } from './managed/lifecycle.ts';
export { nodeLog } from './managed/log.ts';
export { markedIn } from './managed/marks.ts';
export { movePageSecret } from './managed/page-secret.ts';
export { inScratch, settingsOf } from './managed/settings.ts';
export type { Settings } from './managed/settings.ts';
export { savesOf } from './managed/sources.ts';
export { bundle } from './start/bundle.ts';
export { copyPackages, findPackage, manifestOf } from './start/packages.ts';
export type { Packages } from './start/packages.ts';
export { aliasesOf, jobsFolder, markOf, nameOf, planPrefix, plansIn } from './start/plan.ts';
export type { Plan, Project } from './start/plan.ts';
export { byPosition, SourceFile } from './start/source-file.ts';
export type { Syntax } from '@muster/workflow/syntax';

export { newCluster } from './cluster/open.ts';
export { Agent } from './node/agent.ts';
export { readSecret } from './node/bin/secret.ts';
export { loadJobs } from './node/load-jobs.ts';
export { startNode } from './node/start.ts';
