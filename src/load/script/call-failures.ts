/** Collects the errors of a script's calls, by method. Unlike a phase's recorder, it also counts between the phases. */

/** The calls of one method that have ended with an error. */
export interface CallFailures {
  /** The name of the gRPC method. */
  readonly method: string;
  /** The calls of `client` that have failed. */
  failed: number;
  firstError?: string | undefined;
  /** The canceled calls and retried attempts. They are no failures, but a member may have counted an error. */
  excused: number;
}

export class FailureLog {
  readonly #byMethod = new Map<string, CallFailures>();

  fail(method: string, message: string): void {
    const failures = this.#failuresOf(method);
    failures.failed++;
    failures.firstError ??= message;
  }

  excuse(method: string): void {
    this.#failuresOf(method).excused++;
  }

  /** Returns the errors since the previous call. */
  take(): CallFailures[] {
    const taken = [...this.#byMethod.values()];
    this.#byMethod.clear();
    return taken;
  }

  #failuresOf(method: string): CallFailures {
    const failures = this.#byMethod.get(method) ?? { method, failed: 0, excused: 0 };
    this.#byMethod.set(method, failures);
    return failures;
  }
}
