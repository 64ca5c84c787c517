import { KvorumError, type KvorumErrorCode } from './errors.js';

/**
 * An error of a cluster, at its start or later, that the caller can fix. `code` identifies the cause, and the message
 * is one line with the remedy.
 */
export class StartError extends KvorumError {
  override readonly name = 'StartError';

  /**
   * @param code - The stable identifier of the cause.
   * @param message - The cause and the remedy.
   * @param options - The underlying error, if there is one.
   */
  constructor(code: KvorumErrorCode, message: string, options?: ErrorOptions);
  /** @deprecated Pass a code first. Without one, the code is `KVORUM_START_FAILED`. */
  constructor(message?: string, options?: ErrorOptions);
  constructor(first = '', second?: string | ErrorOptions, options?: ErrorOptions) {
    if (typeof second === 'string') super(first as KvorumErrorCode, second, options);
    else super('KVORUM_START_FAILED', first, second);
  }
}

/** Returns the error for an option or flag that is unknown or has an invalid value. */
export function invalidOption(message: string): StartError {
  return new StartError('KVORUM_INVALID_OPTION', message);
}
