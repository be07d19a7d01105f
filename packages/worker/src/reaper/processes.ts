// The build makes this a part of the worker, so that a reaper and an executor open no file more for it.
export * from '@muster/base/processes';
