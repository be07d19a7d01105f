/**
 * A persistent map with sorted string keys. A change copies the way to one entry and shares the rest, so each earlier
 * version stays as it was. It is a treap whose priorities are hashes of the keys: equal contents have equal shapes,
 * whatever the order of changes was, and `changesBetween` skips all that two versions share.
 */
export type SortedMap<V> = Branch<V> | undefined;

interface Branch<V> {
  readonly key: string;
  readonly value: V;
  readonly priority: number;
  readonly size: number;
  readonly left: SortedMap<V>;
  readonly right: SortedMap<V>;
}

/** One difference between two versions. `undefined`: not there. */
export interface Change<V> {
  readonly key: string;
  readonly before: V | undefined;
  readonly after: V | undefined;
}

export function sizeOf<V>(map: SortedMap<V>): number {
  return map === undefined ? 0 : map.size;
}

export function getIn<V>(map: SortedMap<V>, key: string): V | undefined {
  let at = map;
  while (at !== undefined && at.key !== key) at = key < at.key ? at.left : at.right;
  return at?.value;
}

export function putIn<V>(map: SortedMap<V>, key: string, value: V): SortedMap<V> {
  return put(map, key, value);
}

function put<V>(map: SortedMap<V>, key: string, value: V): Branch<V> {
  if (map === undefined) return branch(key, value, priorityOf(key), undefined, undefined);
  if (map.key === key) return branch(key, value, map.priority, map.left, map.right);
  if (key < map.key) {
    const left = put(map.left, key, value);
    if (!isAbove(left, map)) return branch(map.key, map.value, map.priority, left, map.right);
    const lower = branch(map.key, map.value, map.priority, left.right, map.right);
    return branch(left.key, left.value, left.priority, left.left, lower);
  }
  const right = put(map.right, key, value);
  if (!isAbove(right, map)) return branch(map.key, map.value, map.priority, map.left, right);
  const lower = branch(map.key, map.value, map.priority, map.left, right.left);
  return branch(right.key, right.value, right.priority, lower, right.right);
}

export function removeIn<V>(map: SortedMap<V>, key: string): SortedMap<V> {
  if (map === undefined) return undefined;
  if (map.key === key) return join(map.left, map.right);
  if (key < map.key) {
    const left = removeIn(map.left, key);
    return left === map.left ? map : branch(map.key, map.value, map.priority, left, map.right);
  }
  const right = removeIn(map.right, key);
  return right === map.right ? map : branch(map.key, map.value, map.priority, map.left, right);
}

/** The entries with `from` <= key < `to`, in order. */
export function* rangeIn<V>(map: SortedMap<V>, from: string, to: string): Generator<readonly [string, V]> {
  // With recursion, each entry would pass through one generator for each level above it.
  const waiting: Branch<V>[] = [];
  for (let at = map; ;) {
    for (; at !== undefined; at = at.key < from ? at.right : at.left) if (at.key >= from) waiting.push(at);
    const next = waiting.pop();
    if (next === undefined || next.key >= to) return;
    yield [next.key, next.value];
    at = next.right;
  }
}

/** The last entry with `from` <= key < `to`. */
export function lastIn<V>(map: SortedMap<V>, from: string, to: string): readonly [string, V] | undefined {
  let found: Branch<V> | undefined;
  let at = map;
  while (at !== undefined) {
    if (at.key >= to) at = at.left;
    else {
      if (at.key >= from) found = at;
      at = at.right;
    }
  }
  return found && [found.key, found.value];
}

export function* entriesOf<V>(map: SortedMap<V>): Generator<readonly [string, V]> {
  if (map === undefined) return;
  yield* entriesOf(map.left);
  yield [map.key, map.value];
  yield* entriesOf(map.right);
}

/** Builds a map from entries in ascending order of keys, in linear time. */
export function mapOf<V>(entries: Iterable<readonly [string, V]>): SortedMap<V> {
  /** The way from the root to the greatest key so far; sizes are set at the end. */
  const spine: { key: string; value: V; priority: number; left: SortedMap<V> }[] = [];
  const fold = (above: (one: { key: string; priority: number }) => boolean): SortedMap<V> => {
    let folded: SortedMap<V>;
    for (let last = spine.at(-1); last !== undefined && !above(last); last = spine.at(-1)) {
      folded = branch(last.key, last.value, last.priority, last.left, folded);
      spine.pop();
    }
    return folded;
  };
  for (const [key, value] of entries) {
    const priority = priorityOf(key);
    const left = fold((one) => isAbove(one, { key, priority }));
    spine.push({ key, value, priority, left });
  }
  return fold(() => false);
}

/** The differences, in order of keys. The time depends on their number, not on the size of the maps. */
export function* changesBetween<V>(before: SortedMap<V>, after: SortedMap<V>): Generator<Change<V>> {
  if (before === after) return;
  const top = before === undefined || (after !== undefined && isAbove(after, before)) ? after : before;
  if (top === undefined) return;
  const [lessBefore, oldValue, moreBefore] = split(before, top.key);
  const [lessAfter, newValue, moreAfter] = split(after, top.key);
  yield* changesBetween(lessBefore, lessAfter);
  if (oldValue !== newValue) yield { key: top.key, before: oldValue, after: newValue };
  yield* changesBetween(moreBefore, moreAfter);
}

function split<V>(map: SortedMap<V>, key: string): readonly [SortedMap<V>, V | undefined, SortedMap<V>] {
  if (map === undefined) return [undefined, undefined, undefined];
  if (map.key === key) return [map.left, map.value, map.right];
  if (key < map.key) {
    const [less, value, more] = split(map.left, key);
    return [less, value, branch(map.key, map.value, map.priority, more, map.right)];
  }
  const [less, value, more] = split(map.right, key);
  return [branch(map.key, map.value, map.priority, map.left, less), value, more];
}

/** All keys of `left` are smaller than those of `right`. */
function join<V>(left: SortedMap<V>, right: SortedMap<V>): SortedMap<V> {
  if (left === undefined) return right;
  if (right === undefined) return left;
  return isAbove(left, right)
    ? branch(left.key, left.value, left.priority, left.left, join(left.right, right))
    : branch(right.key, right.value, right.priority, join(left, right.left), right.right);
}

function branch<V>(key: string, value: V, priority: number, left: SortedMap<V>, right: SortedMap<V>): Branch<V> {
  return { key, value, priority, size: sizeOf(left) + sizeOf(right) + 1, left, right };
}

interface Ranked {
  readonly key: string;
  readonly priority: number;
}

/** Equal priorities are ordered by key, so that the shape stays unique. */
function isAbove(one: Ranked, other: Ranked): boolean {
  return one.priority > other.priority || (one.priority === other.priority && one.key < other.key);
}

/** FNV-1a, mixed once more, since keys that follow each other must have unrelated priorities. */
export function priorityOf(key: string): number {
  let hash = 0x811c9dc5;
  // Long keys differ in their order keys, which come last.
  for (let i = Math.max(0, key.length - 128); i < key.length; i += 1)
    hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
