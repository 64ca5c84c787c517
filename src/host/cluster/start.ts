/**
 * The start of a host:
 *
 *     read the inputs -> fill and lock the directory -> bind the endpoints -> bootstrap or reopen -> start the members
 *       -> load the initial keys -> serve
 *
 * The members' threads load meanwhile. Endpoints are bound before the description is written, so that a port in use
 * leaves no half-created cluster behind.
 *
 * Invariant: a start that fails releases everything that it has acquired, in reverse order.
 */

import { StartError } from '../../base/start-error.js';
import { prepareAuth } from '../auth/host-auth.js';
import { retainPasswordThreads } from '../auth/passwords.js';
import { DataDirectory } from '../data/directory.js';
import { ignoreDataDirectory } from '../data/git-ignore.js';
import type { Starter } from '../data/running-record.js';
import { temporaryPath } from '../data/temporary.js';
import { Endpoint } from '../endpoint/endpoint.js';
import { type Log, openLog } from '../logger.js';
import { MemberThreads } from '../member/thread.js';
import type { ApplicationMetrics } from '../metrics/application.js';
import { clusterOpened } from '../process.js';
import { type ResolvedOptions, unusedTlsWarnings } from '../resolve-options.js';
import { explainStartError } from '../start-errors.js';
import { prepareBackups } from './backups.js';
import { bootstrapOrReopen, openEndpointTls } from './bootstrap.js';
import { Host } from './host.js';
import { prepareInitialData } from './initial-data.js';
import { initialDescription } from './initial-description.js';
import { noteKeyFile, prepareInitialKeys, readInitialKeys } from './initial-keys.js';
import { listAddresses, portsInUseWarning, resolveMemberAddresses } from './member-addresses.js';
import type { RemoteMembers } from './remote-members.js';
import { startMembers } from './start-members.js';

/** The settings of a start that are not options. */
export interface StartVariant {
  /** Threads that are already loading. The start takes ownership of them. */
  readonly threads?: MemberThreads;
  /** The program that the advice in errors and in the console names. */
  readonly startedBy?: Starter;
  /** Whether an expired server certificate only causes a warning. */
  readonly allowsExpiredCertificate?: boolean;
  /** The name that the only initial member of this process publishes, instead of the one in the description. */
  readonly memberName?: string | undefined;
  /** The original of a fork. The fork logs to the same outputs, whose paths may no longer exist. */
  readonly parent?: { readonly log: Log; readonly fill: (directory: DataDirectory) => Promise<void> };
  /** Starts one member of several processes, and does not wait for the others. */
  readonly remote?: RemoteMembers | undefined;
  /** Serves only the host's own clients, and records no addresses: the options that protect the cluster are unknown. */
  readonly isOffline?: boolean;
}

/** Returns the host once its cluster has a leader and serves requests. Rejects with StartError. */
export async function startHost(options: ResolvedOptions, variant: StartVariant): Promise<Host> {
  const { threads = new MemberThreads(options.given), startedBy, parent, remote } = variant;
  const { dataDir, settings, http } = options;
  const path = dataDir ?? temporaryPath();
  const endpoints: Endpoint[] = [];
  const releases: (() => unknown)[] = [() => threads.abandon()];
  let directory: DataDirectory | undefined;
  try {
    threads.load(options.members - options.deferredMembers.length);

    // Read the inputs. An error in them, or a registry that is in use, then leaves no data behind.
    const log = parent?.log.share() ?? (await openHostLog(options));
    releases.push(() => log.close());
    const { logger } = log;
    const warn = (message: string | undefined): void => {
      if (message !== undefined) logger.warn(message);
    };
    const metrics = await openApplicationMetrics(options);
    releases.push(() => metrics?.close());
    const keys = await readInitialKeys(options, remote);
    if (options.backup !== undefined) prepareBackups(options.backup);
    const auth = await prepareAuth(options.auth, logger);

    // Fill and lock the directory. Restored data that were never served are removed, so that the call can be repeated.
    const discardRestore = await prepareInitialData(options, path, logger, remote?.initial);
    releases.push(() => {
      if (endpoints.length < options.members && directory?.findLoss() === undefined) discardRestore?.();
    });
    directory = DataDirectory.open(path, { ephemeral: dataDir === undefined, durable: settings.durable });
    const closeDirectory = registerWithProcess(directory, endpoints);
    releases.push(closeDirectory);
    warn(directory.warning);
    await parent?.fill(directory);
    warn(directory.repair(remote ? { ...remote.initial, complete: true } : initialDescription(options)));

    // Bind the endpoints.
    const addresses = resolveMemberAddresses(options, directory.describe(), remote !== undefined, directory.saved);
    const tls = await openEndpointTls(options, addresses, directory, logger, variant.allowsExpiredCertificate);
    unusedTlsWarnings(options).forEach(warn);
    releases.push(() => Promise.all(endpoints.map(endpoint => endpoint.close(0))));
    for (const each of addresses) endpoints.push(await Endpoint.bind(each, settings, http, auth, tls));
    if (variant.isOffline) for (const endpoint of endpoints) endpoint.deferServing();
    warn(portsInUseWarning(addresses, endpoints));

    // Write the description of a new cluster, or check and migrate an existing one.
    directory.checkOwned();
    const loadInitialKeys = prepareInitialKeys(keys, options, directory, endpoints, logger);
    releases.push(() => remote?.close());
    const bootstrap = remote
      ? await remote.bootstrap(directory, options, endpoints[0] as Endpoint, logger)
      : await bootstrapOrReopen(directory, options, endpoints, logger);
    if (dataDir !== undefined) warn(ignoreDataDirectory(path));

    // Start the members. Until the initial keys are loaded, the endpoints hold their calls.
    const host = new Host(
      {
        options,
        startedBy,
        threads,
        log,
        logger,
        metrics,
        auth,
        directory,
        tls,
        bootstrap,
        closeDirectory,
      },
      remote,
      variant.memberName,
    );
    releases.push(() => host.abortStart());
    if (dataDir !== undefined) await host.recorder.identifyProcess();
    await (remote?.start(host.localMember) ?? startMembers(host)).catch(throwStartError);
    await loadInitialKeys?.(host.client()).catch(throwStartError);
    await noteKeyFile(host, loadInitialKeys !== undefined);
    await host.incidents.noteStart(loadInitialKeys !== undefined).catch(throwStartError);
    await threads.abandon();

    // Serve: commands find the cluster, and its background work begins.
    if (dataDir !== undefined && !variant.isOffline) await host.recorder.open();
    host.serve();
    warn(host.insecureListenerWarning);
    return host;
  } catch (error) {
    for (const release of releases.reverse()) await release();
    // A lost directory causes all kinds of other errors.
    throw directory?.findLoss() ?? explainStartError(error, path);
  }
}

/** Opens the log that the options describe. Rejects with StartError. */
export async function openHostLog({ log, given }: ResolvedOptions): Promise<Log> {
  if (!('logger' in log) && given.reuse !== true) return openLog(log);
  const { ApplicationLog } = await import('../application-log.js');
  return new ApplicationLog(log);
}

/** Returns undefined if neither this call nor a later one with `reuse` can pass a registry. Rejects with StartError. */
async function openApplicationMetrics({ given, http }: ResolvedOptions): Promise<ApplicationMetrics | undefined> {
  const { metricsRegistry, reuse } = given;
  if (metricsRegistry == null && reuse !== true) return undefined;
  const { ApplicationMetrics } = await import('../metrics/application.js');
  const metrics = new ApplicationMetrics(http.metrics === 'extensive');
  if (metricsRegistry != null) metrics.register(metricsRegistry);
  return metrics;
}

/** Has the process clean up after the cluster on exit. Returns the function that closes the directory and ends that. */
function registerWithProcess(directory: DataDirectory, endpoints: readonly Endpoint[]): () => void {
  const unregister = clusterOpened({
    cleanUp: () => {
      if (directory.isEphemeral) directory.removeOnExit();
    },
    listPorts: () => endpoints.flatMap(listAddresses).map(({ port }) => port),
  });
  const releasePasswordThreads = retainPasswordThreads();
  return () => {
    directory.close();
    unregister();
    releasePasswordThreads();
  };
}

function throwStartError(cause: Error): never {
  throw cause instanceof StartError ? cause : new StartError('KVORUM_START_FAILED', cause.message, { cause });
}
