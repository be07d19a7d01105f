import type { ChaosLab } from '../lab/chaos-lab.ts';
import { until } from '../process/wait.ts';

/** Counts the open descriptors of agents. The result tells which running ones have more since then, in one sentence each. */
export function countDescriptors(lab: ChaosLab): () => Promise<string[]> {
  const counts = lab.agents.map((node) => [node, node.descriptors] as const);
  const more = (): string[] =>
    counts.flatMap(([node, before]) => {
      if (node.ending !== undefined) return [];
      const count = node.descriptors;
      return count > before
        ? [`The agent of ${node.id} had ${before} open files before, and ${count} after the run.`]
        : [];
    });
  return async () => {
    await until('descriptors are as before', () => more().length === 0, 2_000).catch(() => undefined);
    return more();
  };
}
