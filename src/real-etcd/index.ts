/** Starts a cluster of a real etcd for tests: for the fixtures, the pool and `kvorum exec`. */
import { escapeLine } from '../base/escape.js';
import { StartError } from '../base/start-error.js';
import { readInitialKeys } from '../host/cluster/initial-keys.js';
import { openHostLog } from '../host/cluster/start.js';
import { nameOf } from '../host/config/option-names.js';
import type { ClusterOptions } from '../host/config/options.js';
import { type ResolvedOptions, resolveOptions } from '../host/resolve-options.js';
import { Workspace } from '../host/workspace/workspace.js';
import type { KeyFile } from '../key-file/index.js';
import { withoutAsyncContext } from '../runtime/async-context.js';
import { findBaseDirectory } from '../runtime/base-directory.js';
import { keepAliveUntil } from '../runtime/hold-process.js';
import { EtcdCluster } from './cluster.js';
import { checkSupported, explainUnknownFlag, IGNORED_OPTIONS, prepareFlags } from './flags.js';
import { launchMembers, type MemberProcess } from './launcher.js';
import { type EtcdProgram, findEtcdForTests } from './program.js';

export type { EtcdCluster } from './cluster.js';
export { type EtcdState, EtcdStates } from './state.js';

/** By the command that names them. */
const programs = new Map<string, Promise<EtcdProgram>>();
const printedLines = new Set<string>();

/**
 * Starts a cluster of the etcd that `command` names. `source` is the flag or variable that has given the command. The
 * first call for a command prints which etcd that is. Rejects with StartError.
 */
export async function startEtcdCluster(command: string, source: string, given: ClusterOptions): Promise<EtcdCluster> {
  const start = async (): Promise<EtcdCluster> => {
    checkSupported(given, source);
    const options = resolveOptions(given, findBaseDirectory(given));
    const finding = programs.get(command) ?? findEtcdForTests(command, source);
    programs.set(command, finding);
    const program = await finding;
    printOnce(`using etcd ${program.version} at ${program.path}`);
    for (const name of IGNORED_OPTIONS) if (given[name]) printOnce(`etcd lacks ${nameOf(name)}, which is ignored`);
    return await launchCluster(program, options);
  };
  return await keepAliveUntil(withoutAsyncContext(start));
}

function printOnce(line: string): void {
  if (!printedLines.has(line)) process.stderr.write(`kvorum: ${escapeLine(line)}\n`);
  printedLines.add(line);
}

async function launchCluster(program: EtcdProgram, options: ResolvedOptions): Promise<EtcdCluster> {
  const keys = await readInitialKeys(options, undefined);
  const log = await openHostLog(options);
  const workspace = new Workspace('etcd');
  let cluster: EtcdCluster | undefined;
  try {
    const { flags, credentials } = await prepareFlags(program, options, workspace.directory);
    const processes = await launchMembers(workspace, {
      program: [program.path],
      ports: options.listen.map(({ port }) => port),
      flags,
      // The tests' TLS options may admit no certificate that the cluster's own clients have.
      ...(options.tls && { tls: {}, secondPort: 'plain' }),
    }).catch(cause => Promise.reject(explainStartFailure(program, cause)));
    checkOwnServers(program, processes);
    cluster = new EtcdCluster({ workspace, log, processes, settings: options.settings, credentials });
    await cluster.waitForLeader();
    if (keys !== undefined) await loadKeys(cluster, keys);
    return cluster;
  } catch (error) {
    await (cluster?.close() ?? workspace.close().finally(() => log.close()));
    throw error;
  }
}

/** Throws if another server has responded on a given port. A reset would delete that server's keys. */
function checkOwnServers(program: EtcdProgram, processes: readonly MemberProcess[]): void {
  const other = processes.find(({ log }) => log.raft === undefined);
  if (other === undefined) return;
  const problem = `etcd ${program.version} did not start: another server responds at ${other.clientUrl}`;
  throw new StartError('KVORUM_ADDRESS_IN_USE', `${problem}; choose another port`);
}

function explainStartFailure(program: EtcdProgram, cause: Error): StartError {
  if (cause instanceof StartError) return cause;
  const code = /listen tcp .* bind: /.test(cause.message) ? 'KVORUM_ADDRESS_IN_USE' : 'KVORUM_START_FAILED';
  const message = `etcd ${program.version} did not start: ${cause.message}`;
  return explainUnknownFlag(program, cause.message) ?? new StartError(code, message);
}

async function loadKeys(cluster: EtcdCluster, file: KeyFile): Promise<void> {
  const { applyImport, planImport } = await import('../key-file/index.js');
  using client = cluster.openOwnClient();
  try {
    await applyImport(client, await planImport(client, file, {}));
  } catch (cause) {
    throw new StartError('KVORUM_START_FAILED', `cannot load ${file.name}: ${(cause as Error).message}`, { cause });
  }
  for (const warning of file.warnings) cluster.logger.warn(`${file.name}: ${warning}`);
}
