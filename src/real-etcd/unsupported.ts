/** The features that a test has asked of a real etcd in vain. Such a test must not pass, even if it catches the error. */
import { StartError } from '../base/start-error.js';

export class UnsupportedFeatures {
  readonly #messages = new Set<string>();

  /** Returns the error for `feature`, and records its message. */
  reject(feature: string, remedy?: string): StartError {
    const error = createUnsupportedError(feature, remedy);
    this.#messages.add(error.message);
    return error;
  }

  /** The messages since the last `take`, oldest first. */
  get messages(): string[] {
    return [...this.#messages];
  }

  /** Returns the messages, and forgets them. */
  take(): string[] {
    const { messages } = this;
    this.#messages.clear();
    return messages;
  }
}

/** Returns the error for a feature that etcd lacks. */
export function createUnsupportedError(feature: string, remedy = 'run this test on kvorum'): StartError {
  return new StartError('KVORUM_UNSUPPORTED_ON_ETCD', `${feature} is not supported on etcd; ${remedy}`);
}
