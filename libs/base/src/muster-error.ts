// `MusterError`, the base class of all of Muster's errors, and helpers for its subclasses.

// An interface, because TypeScript lets no subclass replace a field of a class with a getter.
// oxlint-disable-next-line typescript/no-unsafe-declaration-merging -- each subclass sets it
export interface MusterError {
  /** Whether the same call may well succeed later, or at another node. */
  readonly retryable: boolean;
}

/** Every failure that is Muster's own. `code` tells them apart; the message is for people. */
export abstract class MusterError<Code extends string = string> extends Error {
  override readonly name: string = 'MusterError';
  readonly code: Code;

  constructor(code: Code, message: string, context: { readonly cause?: unknown }) {
    super(message, 'cause' in context ? { cause: context.cause } : undefined);
    this.code = code;
  }
}

/**
 * Defines `retryable` as non-enumerable, for classes that were released without it. Enumerable fields travel with an
 * error, and would change what is sent.
 */
export function hideRetryable(error: MusterError, value: boolean): void {
  if ('retryable' in error) return; // A subclass has its own.
  // A mark that a user sets is an ordinary field.
  const set = (own: unknown): unknown =>
    Object.defineProperty(error, 'retryable', { value: own, writable: true, enumerable: true });
  Object.defineProperty(error, 'retryable', { get: () => value, set, configurable: true });
}

/** The message for a code: `What happened: detail. What to do. (about, about)` */
export function explained(
  { says, todo }: { readonly says: string; readonly todo: string },
  detail: string | undefined,
  about: readonly (string | undefined)[] = [],
): string {
  const where = about.filter(Boolean).join(', ');
  return `${says.charAt(0).toUpperCase()}${says.slice(1)}${detail ? `: ${detail}` : ''}. ${todo}${where && ` (${where})`}`;
}
