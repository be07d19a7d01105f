import type { Files } from '../files.ts';
import { files as linux } from '../linux/files.ts';

/** The file operations of macOS, where O_DSYNC only hands the bytes to the drive. */
export const files: Files = { ...linux, writesThrough: false };
