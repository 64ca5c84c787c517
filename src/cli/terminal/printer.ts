/** The output of a command. */

/** Standard output and standard error. */
export interface Printer {
  /** Whether standard output is a terminal. */
  readonly isTerminal?: boolean;
  out(text: string): void;
  /** Writes binary data to standard output. If absent, the caller does not need such output. */
  outBytes?(bytes: Uint8Array): void;
  /** Resolves when standard output can take more. Until then, further output would wait in memory. */
  drain?(): Promise<void>;
  error(text: string): void;
}

/** Formats a size as `12.3 MB`. */
export function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}
