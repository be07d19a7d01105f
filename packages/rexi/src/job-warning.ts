// Encodes and recognises the warnings that Muster's own jobs send to their caller as log lines. A coordinator that does
// not know such lines passes them to `onLog`.

/** A warning of a job. A coordinator reports each one once, however many jobs send it. */
export interface JobWarning {
  readonly code: `MUSTER_${string}`;
  /** The warning applies only if the request has several shards, which a job on a node of 0.6 cannot know. */
  readonly overShards?: true;
  /** The warning applies only if the request orders its groups by this element of their key. */
  readonly ordersKey?: number;
}

/** The fields for `ctx.log` that make its message a warning. */
export const warningFields = (warning: JobWarning): Record<string, unknown> => ({ musterWarning: warning });

export function warningIn(line: unknown): (JobWarning & { readonly message: string }) | undefined {
  const { message, fields } = (line ?? {}) as { message?: unknown; fields?: { musterWarning?: JobWarning } | null };
  const warning = fields?.musterWarning;
  return typeof message === 'string' && typeof warning?.code === 'string' ? { ...warning, message } : undefined;
}
