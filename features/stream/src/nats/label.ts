/** Reads and writes the label: Muster's metadata in the description of a JetStream stream or consumer. */
import type { Keep } from '../brokers.ts';

/** Muster's metadata at the end of the description of a stream or consumer, where it is exactly as durable as they are. */
export interface Label {
  /** The encoded name that owns a token which other names have too. */
  readonly owner?: string | undefined;
  readonly keep?: Keep | undefined;
  /** With `keep`: the last place at the time when a group was last removed. The next first group begins behind it. */
  readonly vacated?: number | undefined;
  /** `muster topics move` has not filled this stream yet. */
  readonly isMoving?: boolean | undefined;
}

interface Described {
  readonly description?: string | undefined;
}

const pattern = / ?muster=(\{.*\})$/;

export function labelOf({ description = '' }: Described): Label {
  try {
    return JSON.parse(pattern.exec(description)?.[1] ?? '{}') as Label;
  } catch {
    return {}; // Somebody else's text.
  }
}

/** The description with a changed label. */
export function labelled(config: Described, changes: Label): { readonly description: string } {
  const label = JSON.stringify({ ...labelOf(config), ...changes });
  const text = config.description?.replace(pattern, '') ?? '';
  return { description: label === '{}' ? text : `${text} muster=${label}`.trimStart() };
}
