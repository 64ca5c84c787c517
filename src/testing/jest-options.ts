/** Passes the options of a test file from jest-environment.ts to jest-worker.ts, through the sandbox's globals. */
import type { ClusterOptions } from 'kvorum';

export interface FileOptions {
  readonly cluster: ClusterOptions;
  readonly setupPath?: string | undefined;
}

export const FILE_OPTIONS_KEY = Symbol.for('kvorum.jest.options');
