/** The lab cannot do what was asked, or a guarantee was violated. The message says which. */
export class ChaosError extends Error {
  override readonly name = 'ChaosError';

  constructor(message: string, cause?: unknown) {
    super(message, cause === undefined ? {} : { cause });
  }
}
