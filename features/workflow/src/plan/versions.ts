/** Compares two versions of a checkpoint. Raising a version undoes work, so an unclear order is never guessed. */

const dotted = /^v?\d+(?:\.\d+)*$/;
const decimal = /^\d+(?:\.\d+)?$/;
const date = /^\d{4}-\d\d-\d\d$/;

/** 1: `now` is higher. -1: it is lower. 0: they are equal. `undefined`: nobody can tell. */
export function orderOf(before: string, now: string): number | undefined {
  const areBoth = (form: RegExp): boolean => form.test(before) && form.test(now);
  if (!areBoth(dotted) && !areBoth(date)) return undefined;
  const order = orderOfParts(partsOf(before), partsOf(now));
  // Numbers are stored as texts, and 1.25 is above 1.5 as a release, but below it as a number.
  return areBoth(decimal) && Math.sign(Number(now) - Number(before)) !== order ? undefined : order;
}

function partsOf(version: string): number[] {
  return version.replace('v', '').split(/[.-]/).map(Number);
}

function orderOfParts(before: readonly number[], now: readonly number[]): number {
  for (let at = 0; at < Math.max(before.length, now.length); at += 1) {
    const difference = (now[at] ?? 0) - (before[at] ?? 0);
    if (difference !== 0) return Math.sign(difference);
  }
  return 0;
}
