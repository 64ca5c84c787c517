/** The unsupported features that a test has used on a real etcd. The test must not pass, even if it catches the error. */
import { StartError } from '../base/start-error.js';

export class UnsupportedFeatures {
  /** One for each error. */
  #messages: string[] = [];

  /** Returns the error for `feature`, and records its message. */
  reject(feature: string, remedy?: string): StartError {
    const error = createUnsupportedError(feature, remedy);
    this.#messages.push(error.message);
    return error;
  }

  /** Forgets one error, for which the caller skips its test. */
  forget({ message }: Error): void {
    const at = this.#messages.lastIndexOf(message);
    if (at !== -1) this.#messages.splice(at, 1);
  }

  /** The messages since the last `take`, oldest first. */
  get messages(): string[] {
    return [...new Set(this.#messages)];
  }

  /** Returns the messages, and forgets them. */
  take(): string[] {
    const { messages } = this;
    this.#messages = [];
    return messages;
  }
}

/** Returns the error for a feature that etcd lacks. */
export function createUnsupportedError(feature: string, remedy = 'run this test on kvorum'): StartError {
  return new StartError('KVORUM_UNSUPPORTED_ON_ETCD', `${feature} is not supported on etcd; ${remedy}`);
}
