/**
 * One interface for etcd and kvorum clusters, used by the interop tests and the benchmarks.
 *
 * kvorum is started through its command in a separate process, so that tests cover the whole program.
 */
import { join } from 'node:path';
import type { Family } from './differential.js';
import { removeDirectory, temporaryDirectory } from './directory.js';
import { startEtcd } from './etcd.js';
import { temporaryDirectoryVariables } from './platform.js';
import { startKvorumServer } from './server.js';

export interface Subject {
  readonly family: Family;
  /** Name and version, for messages and tables. */
  readonly name: string;
  /** Client addresses, `host:port`. */
  readonly endpoints: readonly string[];
  /** The server processes. */
  readonly pids: readonly number[];
  stop(): Promise<void>;
}

export interface SubjectOptions {
  readonly members: 1 | 3;
  /** Parent directory for durable data. Without it, both servers use temporary data. */
  readonly parentDirectory?: string;
  /** Additional flags for either server. */
  readonly flags?: readonly string[];
  /** Additional flags for kvorum only. */
  readonly kvorumFlags?: readonly string[];
  /** Flags that set up TLS for clients, the same for both; with them the client URLs are https. */
  readonly tls?: readonly string[] | undefined;
}

/**
 * Flags with which a busy machine causes no election in a comparison of several members. The timeout of
 * `NO_ELECTIONS_FLAGS` does not suit etcd, whose first election takes up to one timeout. The minimum lease TTL is 8 s.
 */
export const RARE_ELECTIONS_FLAGS = ['--election-timeout=5000'];

/** Starts a cluster and resolves when it serves clients. */
export async function startSubject(family: Family, options: SubjectOptions): Promise<Subject> {
  if (family === 'kvorum') return startKvorumSubject(options);
  const cluster = await startEtcd(options);
  return {
    family,
    name: `etcd ${cluster.binaries.version}`,
    endpoints: cluster.endpoints,
    pids: cluster.members.map(member => member.pid),
    stop: cluster.stop,
  };
}

/** Starts several clusters concurrently. If one fails to start, the others are stopped. */
export async function startSubjects(families: readonly Family[], options: SubjectOptions): Promise<Subject[]> {
  const outcomes = await Promise.allSettled(families.map(family => startSubject(family, options)));
  const started = outcomes.flatMap(outcome => (outcome.status === 'fulfilled' ? [outcome.value] : []));
  const failed = outcomes.find(outcome => outcome.status === 'rejected');
  if (failed === undefined) return started;
  await Promise.all(started.map(subject => subject.stop()));
  throw failed.reason;
}

async function startKvorumSubject(options: SubjectOptions): Promise<Subject> {
  const directory = temporaryDirectory(undefined, { parent: options.parentDirectory });
  const scheme = options.tls === undefined ? 'http' : 'https';
  const urls = Array.from({ length: options.members }, () => `${scheme}://127.0.0.1:0`).join(',');
  const storage = options.parentDirectory === undefined ? ['--ephemeral'] : ['--data-dir', join(directory, 'data')];
  const extraFlags = [...(options.flags ?? []), ...(options.kvorumFlags ?? []), ...(options.tls ?? [])];
  const flags = ['--members', String(options.members), '--listen-client-urls', urls, ...storage, ...extraFlags];
  const env = temporaryDirectoryVariables(directory);
  const { command, endpoints } = await startKvorumServer(undefined, flags, { env });
  const stop = async () => {
    await command.stop();
    removeDirectory(directory);
  };
  const addresses = endpoints.map(endpoint => endpoint.replace(/^https?:\/\//, ''));
  return { family: 'kvorum', name: 'kvorum', endpoints: addresses, pids: [command.pid], stop };
}
