/** Makes jobs import the muster packages that their executor runs, and lets a kept build find the libraries of the jobs. */
import { insideOwn, isMuster, keptFolder } from './own-build.ts';
import type { Hook } from './register.ts';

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
  // pnpm puts the clients of stores beside the installed build, and removes them with it.
  const isLibrary = asking.includes(`/${keptFolder}/`) && !name.startsWith('.');
  return isLibrary ? either(from(asking), from(jobs)) : next(name, context);
};

function either(first: () => unknown, second: () => unknown): unknown {
  try {
    const found = first();
    return found instanceof Promise ? found.catch(second) : found;
  } catch {
    return second();
  }
}
