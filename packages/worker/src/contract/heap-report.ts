// Detects that an executor has died of a full heap, from the diagnostic report that Node writes then.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Breach } from './limits.ts';
import type { SpawnLimits } from './executor.ts';

export const heapFile = 'heap.json';

/** The options that make Node write a report when its heap is full, because its exit looks like any other abort. */
export function heapReport(dir: string): string[] {
  return ['--report-on-fatalerror', '--report-compact', `--report-directory=${dir}`, `--report-filename=${heapFile}`];
}

/** The usage of a full heap. Undefined: there is no such report. A job could forge it, but that only affects itself. */
export function heapBreach(dir: string, { heap }: SpawnLimits): Breach | undefined {
  try {
    const report = JSON.parse(readFileSync(join(dir, heapFile), 'utf8')) as Report;
    const { usedMemory, memoryLimit } = report.javascriptHeap;
    if (report.header.trigger !== 'OOMError') return undefined;
    return { limit: 'heap', used: Number(usedMemory), most: heap ?? Number(memoryLimit) };
  } catch {
    return undefined;
  }
}

interface Report {
  readonly header: { readonly trigger: unknown };
  readonly javascriptHeap: { readonly usedMemory: unknown; readonly memoryLimit: unknown };
}
