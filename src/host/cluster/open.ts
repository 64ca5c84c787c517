/**
 * Acquires the resources of a cluster, and releases them if its start fails.
 *
 *     validate options and keys -> restore initial data -> lock directory -> bind endpoints -> bootstrap or reopen
 *
 * Endpoints are bound before the description is written, so that a port in use leaves no half-created cluster behind.
 */

import { type HostAuth, prepareAuth } from '../auth/host-auth.js';
import { retainPasswordThreads } from '../auth/passwords.js';
import type { ClusterOptions } from '../config/options.js';
import { DataDirectory } from '../data/directory.js';
import { ignoreDataDirectory } from '../data/git-ignore.js';
import type { Starter } from '../data/running-record.js';
import { SavedPorts } from '../data/saved-ports.js';
import { temporaryPath } from '../data/temporary.js';
import { Endpoint } from '../endpoint/endpoint.js';
import { type Log, openLog } from '../logger.js';
import type { MemberThreads } from '../member/thread.js';
import type { ApplicationMetrics } from '../metrics/application.js';
import { clusterOpened } from '../process.js';
import { type ResolvedOptions, resolveOptions, unusedTlsWarnings } from '../resolve-options.js';
import { explainStartError } from '../start-errors.js';
import type { OpenTls } from '../tls/open.js';
import { prepareBackups } from './backups.js';
import { type BootstrapResult, bootstrapOrReopen, openEndpointTls } from './bootstrap.js';
import { prepareInitialData, withRestoredMemberCount } from './initial-data.js';
import { initialDescription } from './initial-description.js';
import { type LoadInitialKeys, prepareInitialKeys, readInitialKeys } from './initial-keys.js';
import { listAddresses, portsInUseWarning, resolveMemberAddresses } from './member-addresses.js';
import type { RemoteMembers } from './remote-members.js';

/** The parts of the original cluster that a fork uses. */
interface ForkParent {
  /** The fork logs to the same outputs, whose paths may no longer exist. */
  readonly log: Log;
  readonly fill: (directory: DataDirectory) => Promise<void>;
}

/** The settings of a start that are not options. */
export interface ClusterVariant {
  /** The directory of the relative paths in the options (runtime/base-directory.ts). */
  readonly baseDirectory?: string | undefined;
  /** The program that the advice in errors and in the console names. */
  readonly startedBy?: Starter;
  /** Whether an expired server certificate only causes a warning. */
  readonly allowsExpiredCertificate?: boolean;
  /** The name that the only initial member of this process publishes, instead of the one in the description. */
  readonly memberName?: string | undefined;
  readonly parent?: ForkParent;
  readonly remote?: RemoteMembers | undefined;
}

/** The resources that a cluster takes ownership of. */
export interface ClusterParts {
  readonly directory: DataDirectory;
  readonly savedPorts: SavedPorts;
  readonly options: ClusterOptions;
  readonly resolved: ResolvedOptions;
  readonly auth: HostAuth;
  readonly bootstrap: BootstrapResult;
  readonly tls: OpenTls | undefined;
  readonly log: Log;
  readonly metrics: ApplicationMetrics | undefined;
  readonly threads: MemberThreads;
  readonly remote: RemoteMembers | undefined;
  readonly memberName: string | undefined;
  readonly startedBy: Starter | undefined;
  /** Must be called once the members run. */
  readonly loadInitialKeys: LoadInitialKeys | undefined;
  /** Must be called when the data directory is closed. */
  readonly closed: () => void;
}

/** Acquires the resources and passes them to `start`. Releases them if either step fails. Rejects with StartError. */
export async function openCluster<Result>(
  options: ClusterOptions,
  threads: MemberThreads,
  variant: ClusterVariant,
  start: (parts: ClusterParts) => Promise<Result>,
): Promise<Result> {
  const { parent, remote, memberName, startedBy } = variant;
  const { resolved, log } = await resolveSettings(options, threads, variant);
  const { logger } = log;
  const ephemeral = resolved.dataDir === undefined;
  const path = resolved.dataDir ?? temporaryPath();
  const endpoints: Endpoint[] = [];
  let directory: DataDirectory | undefined;
  let closed = (): void => {};
  let discardRestore: (() => void) | undefined;
  let metrics: ApplicationMetrics | undefined;
  try {
    threads.load(resolved.members - deferredMembers(resolved).length);
    // First, so that a registry that is in use leaves no data behind.
    metrics = await openApplicationMetrics(options);
    const keys = await readInitialKeys(resolved, remote);
    if (resolved.backup !== undefined) prepareBackups(resolved.backup);
    const auth = await prepareAuth(resolved.auth, logger);
    discardRestore = await prepareInitialData(options, resolved, path, logger, remote?.initial);
    directory = DataDirectory.open(path, { ephemeral, durable: resolved.settings.durable });
    const unregister = clusterOpened({
      cleanUp: () => {
        if (ephemeral) directory?.removeOnExit();
      },
      listPorts: () => endpoints.flatMap(listAddresses).map(({ port }) => port),
    });
    const releasePasswordThreads = retainPasswordThreads();
    closed = () => {
      unregister();
      releasePasswordThreads();
    };
    if (directory.warning !== undefined) logger.warn(directory.warning);
    await parent?.fill(directory);
    const repaired = directory.repair(remote ? { ...remote.initial, complete: true } : initialDescription(resolved));
    if (repaired !== undefined) logger.warn(repaired);
    const savedPorts = new SavedPorts(directory, logger);
    const memberAddresses = resolveMemberAddresses(resolved, directory.describe(), remote !== undefined, savedPorts);
    const addresses = memberAddresses.flatMap(({ clientAddresses }) => clientAddresses.slice(0, 1));
    const tls = await openEndpointTls(resolved, addresses, directory, logger, variant.allowsExpiredCertificate);
    directory.addOwnPaths(tls?.ownPaths ?? []);
    for (const warning of unusedTlsWarnings(options, resolved)) logger.warn(warning);
    const { settings, http } = resolved;
    for (const each of memberAddresses) endpoints.push(await Endpoint.bind(each, settings, http, auth, tls));
    const moved = portsInUseWarning(memberAddresses, endpoints);
    if (moved !== undefined) logger.warn(moved);
    directory.checkOwned();
    const loadInitialKeys = prepareInitialKeys(keys, { resolved, directory, endpoints, logger });
    const bootstrap = remote
      ? await remote.bootstrap(directory, resolved, endpoints[0] as Endpoint, logger)
      : await bootstrapOrReopen(directory, resolved, endpoints, logger);
    const notIgnored = ephemeral ? undefined : ignoreDataDirectory(path);
    if (notIgnored !== undefined) logger.warn(notIgnored);
    return await start({
      directory,
      savedPorts,
      options,
      resolved,
      auth,
      bootstrap,
      tls,
      log,
      metrics,
      threads,
      remote,
      memberName,
      startedBy,
      loadInitialKeys,
      closed,
    });
  } catch (error) {
    metrics?.close();
    await threads.abandon();
    await remote?.close();
    for (const endpoint of endpoints) await endpoint.close(0);
    directory?.close();
    closed();
    log.close();
    // A lost directory causes all kinds of other errors.
    directory?.checkOwned();
    // The restored data were never used. They are removed, so that the same call can be repeated.
    if (endpoints.length < resolved.listen.length) discardRestore?.();
    throw explainStartError(error, path);
  }
}

/** Returns the names of the initial members that do not start with the cluster. */
export function deferredMembers(resolved: ResolvedOptions): string[] {
  return resolved.initialMembers.filter(({ autoStart }) => !autoStart).map(({ name }) => name);
}

/** Returns undefined if neither this call nor a later one with `reuse` can pass a registry. Rejects with StartError. */
async function openApplicationMetrics(options: ClusterOptions): Promise<ApplicationMetrics | undefined> {
  const { metricsRegistry, reuse } = options;
  if (metricsRegistry == null && reuse !== true) return undefined;
  const { ApplicationMetrics } = await import('../metrics/application.js');
  const metrics = new ApplicationMetrics(options.metrics === 'extensive');
  if (metricsRegistry != null) metrics.register(metricsRegistry);
  return metrics;
}

/** Validates the options and opens the log. If that fails, `threads` are released before the error is thrown. */
async function resolveSettings(
  options: ClusterOptions,
  threads: MemberThreads,
  { parent, baseDirectory }: ClusterVariant,
) {
  try {
    const resolved = resolveOptions(withRestoredMemberCount(options, baseDirectory), baseDirectory);
    if (parent !== undefined) return { resolved, log: parent.log.share() };
    if (!('logger' in resolved.log) && options.reuse !== true) return { resolved, log: openLog(resolved.log) };
    const { ApplicationLog } = await import('../application-log.js');
    return { resolved, log: new ApplicationLog(resolved.log) };
  } catch (error) {
    await threads.abandon();
    throw error;
  }
}
