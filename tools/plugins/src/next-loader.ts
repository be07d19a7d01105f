/* oxlint-disable oxc/no-this-in-exported-function -- a loader gets its context so */
import type { Project } from 'muster/internal';
import { markCalls } from './mark.ts';

interface Context {
  readonly resourcePath: string;
  readonly rootContext: string;
  getOptions(): Pick<Project, 'folder' | 'copy' | 'isDevelopment'>;
}

/** Shared files import this to stay out of browsers. It throws anywhere but in a server component. */
const modules = { 'server-only': '' };

/** The loader for webpack and Turbopack with which the Next.js plugin rewrites calls of `Cluster.start`. */
export default function loader(this: Context, code: string): string {
  return (
    markCalls(code, this.resourcePath, { ...this.getOptions(), root: this.rootContext, aliases: {}, modules }) ?? code
  );
}
