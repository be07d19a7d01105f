import type { Traffic } from '../../message/layouts.ts';
import type { Message } from '../../message/message.ts';
import { flowOf } from '../channel.ts';

/** Messages as they can be compared: flows of body messages may overtake each other. */
export function byFlow({ control, body }: Readonly<Record<Traffic, Message[]>>): Record<Traffic, Message[]> {
  return { control, body: body.toSorted((one, other) => flowOf(one) - flowOf(other)) };
}
