/**
 * One interface for etcd and kvorum clusters, used by the interop tests and the benchmarks.
 *
 * kvorum is started through its command in a separate process, so that tests cover the whole program.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { KVORUM, readOutput } from './command.js';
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
  /** Kills a member, as kill -9 does. kvorum needs `--lab` in `kvorumFlags`. */
  kill(member: number): Promise<void>;
  /** Restarts a killed member on the same address, and resolves when it serves clients. */
  restart(member: number): Promise<void>;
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
  const { binaries, members, ...cluster } = await startEtcd(options);
  return { ...cluster, family, name: `etcd ${binaries.version}`, pids: members.map(member => member.pid) };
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
  const runLabAction = async (action: string, member: number): Promise<void> => {
    assert.ok(flags.includes('--lab'), `cannot ${action} a member without the lab; add --lab to kvorumFlags`);
    const lab = (await command.waitForLine('KVORUM_LAB=', 'stdout')).replace('KVORUM_LAB=', '');
    await readOutput(process.execPath, [KVORUM, 'lab', action, `m${member + 1}`, '--lab', lab]);
  };
  return {
    family: 'kvorum',
    name: 'kvorum',
    endpoints: endpoints.map(endpoint => endpoint.replace(/^https?:\/\//, '')),
    pids: [command.pid],
    kill: member => runLabAction('kill', member),
    restart: member => runLabAction('start', member),
    stop: async () => {
      await command.stop();
      removeDirectory(directory);
    },
  };
}
