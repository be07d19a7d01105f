// Loader hooks that make jobs import the muster packages that their executor runs, and let those packages find the
// libraries of the jobs.

import { insideOwn, isMuster, keptFolder } from './own-build.ts';
import type { Hook } from './register.ts';
import { either } from './register.ts';

/** `lib/` of the installed package. */
const ownFolder = insideOwn.replace(/shared\/[^/]+$/, '');
let jobs = '';

/** `from`: the URL of the jobs module. */
export function initialize(from: string): void {
  jobs = from;
}

export const resolve: Hook = (name, context, next) => {
  const { parentURL: asking = '' } = context;
  const from = (parentURL: string) => (): unknown => next(name, { ...context, parentURL });
  // A package that no node needs is not kept.
  if (isMuster(name)) return either(from(insideOwn), from(asking));
  // A new release may bring the client of a store. And pnpm removes clients with the build that they were installed for.
  const isLibrary = (asking.startsWith(ownFolder) || asking.includes(`/${keptFolder}/`)) && !name.startsWith('.');
  return isLibrary ? either(from(asking), from(jobs)) : next(name, context);
};
