import type { ChaosLab } from '../lab/chaos-lab.ts';
import { until } from '../process/wait.ts';

/**
 * Detects leaked file descriptors in a chaos run. Counts those of each agent now, and returns a function that reports
 * each running agent that has more by then.
 */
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
