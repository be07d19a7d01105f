import { flushOpened, type Files } from '../files.ts';

/** The file operations of Linux. */
export const files: Files = {
  flush: (path) => flushOpened(path, 'r'),
  writesThrough: true,
  isBusy: () => false,
  spareTime: 'access',
  pipes: 'made',
  isSheltered: () => undefined,
};
