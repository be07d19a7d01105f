// Re-exports the process functions, so that the build bundles them with the worker, and a reaper or executor need not
// open another file for them.
export * from '@muster/base/processes';
