/**
 * Collects the log of a fixture's cluster, so that it can be printed when a test fails.
 *
 *     {"level":"info","ts":"2026-01-31T12:00:00.123Z","member":"m1","msg":"became leader","term":2}
 *     12:00:00.123 info  m1 became leader term=2
 */

import { randomUUID } from 'node:crypto';
import { closeSync, fstatSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterOptions } from 'kvorum';
import { readTail } from './file-tail.js';

export class ClusterLog {
  // Not in a directory of its own, which Windows could not remove while the file is open.
  readonly #path = join(tmpdir(), `kvorum-log-${randomUUID()}`);
  readonly #fd = openSync(this.#path, 'ax+', 0o600);
  #start = 0;

  /** The cluster options that send the log here. */
  get options(): ClusterOptions {
    return { logLevel: 'info', logFormat: 'json', logOutputs: [this.#path] };
  }

  /** Removes the file's name once the cluster has opened it, so that a killed process leaves nothing behind. */
  unlink(): void {
    rmSync(this.#path, { force: true });
  }

  /** Marks the start of a test. */
  mark(): void {
    this.#start = fstatSync(this.#fd).size;
  }

  /** Returns the records since `mark` as text, or an empty string if there are none. */
  read(title: string): string {
    const lines = readTail(this.#fd, this.#start)
      .split('\n')
      .flatMap(line => formatRecord(line));
    return lines.length === 0 ? '' : `${title} of the failed test:\n\n${lines.join('\n')}\n`;
  }

  close(): void {
    closeSync(this.#fd);
  }
}

/** Calls `start` with options that collect the log, unless `options` say where or what to log. */
export async function withClusterLog<Result>(
  options: ClusterOptions,
  start: (options: ClusterOptions, log: ClusterLog | undefined) => Promise<Result>,
): Promise<Result> {
  const log = (options.logger ?? options.logOutputs ?? options.logLevel) == null ? new ClusterLog() : undefined;
  try {
    return await start({ ...options, ...log?.options }, log);
  } catch (error) {
    log?.close();
    throw error;
  } finally {
    log?.unlink();
  }
}

/** Returns a line of JSON from the log of kvorum or of etcd as text, or nothing if it is no record. */
export function formatRecord(line: string, source?: string): string[] {
  let record: Record<string, unknown>;
  try {
    record = JSON.parse(line) as Record<string, unknown>;
  } catch {
    // The first line may be truncated.
    return [];
  }
  const {
    level,
    ts,
    member = source,
    msg,
    'local-member-id': _id,
    caller: _caller,
    stacktrace: _stack,
    ...fields
  } = record;
  const rest = Object.entries(fields).map(
    ([name, value]) => `${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`,
  );
  const words = [String(ts).slice(11, 23), String(level).padEnd(5), member, msg, ...rest];
  return [words.filter(word => word !== undefined).join(' ')];
}
