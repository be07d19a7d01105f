/* oxlint-disable no-restricted-globals -- executors inherit the flags of this process */
// Selects the Node flags that executors inherit from the agent's process: those that load code, add an API or raise a
// limit.

import { spawnSync } from 'node:child_process';

/** Flags that make Node load a module first. */
const preloads = /^(?:-r|--require|--import|--loader|--experimental-loader)(?:=|$)/;
const conditions = /^(?:-C|--conditions)(?:=|$)/;
/** Flags without a value that change how modules are found, read and shown in stacks. */
const switches =
  /^--(?:no-)?(?:enable-source-maps|preserve-symlinks|(?:experimental-)?(?:strip-types|transform-types|require-module|detect-module))$/;

/** Separates the flags that jobs need for loading their code, with their values, from the others. */
export function sortFlags(flags: readonly string[]): { readonly loading: string[]; readonly others: string[] } {
  const sorted = { loading: [] as string[], others: [] as string[] };
  let isValue = false;
  for (const flag of flags) {
    const name = flag.replaceAll('_', '-');
    const takesValue: boolean = !isValue && (preloads.test(name) || conditions.test(name));
    (isValue || takesValue || switches.test(name) ? sorted.loading : sorted.others).push(flag);
    isValue = takesValue && !flag.includes('=');
  }
  return sorted;
}

/** Flags that only add an API. */
const additions =
  /^--(?:expose-gc|openssl-legacy-provider|experimental-(?:addon-modules|eventsource|import-meta-resolve|shadow-realm|sqlite|vm-modules|wasi-unstable-preview1|wasm-modules|websocket))$/;

/** V8's largest default, in KiB. */
const defaultStack = 984;
/** With more, a deep recursion would overrun the usual stack of 8 MiB, and crash where it could throw. */
const maxStack = 7_000;

/**
 * The flags that allow jobs more than they could do without them. `defaultHeap`: the MiB that they would get. It is called only if there is
 * a flag for the heap. `maxHeap`: with more MiB, V8 would collect its garbage only after the container has run out of memory.
 */
export function permissiveFlags(
  flags: readonly string[],
  defaultHeap: () => number,
  maxHeap: number = Infinity,
): string[] {
  const names = flags.map((flag) => flag.replaceAll('_', '-'));
  const above = (option: string, normal: () => number, most: number): string[] => {
    const last = names.findLast((name) => name.startsWith(option));
    const size = Math.min(most, Number(last?.slice(option.length)));
    return size > 0 && size > normal() ? [`${option}${size}`] : [];
  };
  return [
    ...names.filter((name) => additions.test(name)),
    ...above('--max-old-space-size=', defaultHeap, maxHeap),
    ...above('--stack-size=', () => defaultStack, maxStack),
  ];
}

export function hasPreloads(flags: readonly string[]): boolean {
  return flags.some((flag) => preloads.test(flag.replaceAll('_', '-')));
}

/** The words of `NODE_OPTIONS`, with their quotes. */
export function wordsOf(options: string = ''): string[] {
  return options.match(/(?:[^ "]|"(?:[^"\\]|\\.)*")+/g) ?? [];
}

/** The flags of this process that its jobs get by default. `variables`: their environment. */
export function inheritedFlags(variables: NodeJS.ProcessEnv = process.env): string[] {
  const { loading, others } = sortFlags(process.execArgv);
  const halfOfContainer = Math.floor((process.constrainedMemory() || Infinity) / 2 / 2 ** 20);
  return [...loading, ...permissiveFlags(others, () => defaultHeap(variables), halfOfContainer)];
}

/**
 * V8's default heap limit in MiB. It depends on the version of Node and the container, so only another process can
 * tell.
 */
function defaultHeap(variables: NodeJS.ProcessEnv): number {
  const sizes = wordsOf(variables['NODE_OPTIONS']).filter((word) => word.includes('size='));
  const env = { ...variables, NODE_OPTIONS: sizes.join(' ') };
  const code = 'process.stdout.write(String(v8.getHeapStatistics().heap_size_limit / 2 ** 20))';
  return Number.parseFloat(
    spawnSync(process.execPath, ['-e', code], { env, encoding: 'utf8', windowsHide: true }).stdout,
  );
}
