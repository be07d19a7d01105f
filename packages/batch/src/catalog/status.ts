import type { CatalogStatus } from './ops.ts';
import type { CatalogState } from './state.ts';

export function statusOf(state: CatalogState, now: number): CatalogStatus {
  const partitions = [...state.partitions].map(([name, partition]) => [name, partition.status(now)] as const);
  const checkpoint = state.saved && { name: state.saved.name, age: Math.max(0, now - state.saved.at) };
  const [puts, garbage] = [state.puts.size, state.garbage.size];
  return { partitions: Object.fromEntries(partitions), puts, garbage, ...(checkpoint && { checkpoint }) };
}
