/**
 * The option `initialKeys`, in the order of a start:
 *
 *     read and validate -> mark the new directory -> create the cluster -> import -> remove the mark -> serve clients
 *
 * A start that finds the mark continues the import. The code for key files is loaded only if there are keys to load.
 */
import { join, resolve } from 'node:path';
import type { Logger } from 'pino';
import { KvorumError } from '../../base/errors.js';
import { invalidOption, StartError } from '../../base/start-error.js';
import type { EtcdClient } from '../../client/client.js';
import type { KeyFile } from '../../key-file/index.js';
import { attempt } from '../../runtime/file-errors.js';
import { nameOf } from '../config/option-names.js';
import { peekDescription } from '../data/description.js';
import type { DataDirectory } from '../data/directory.js';
import { shellQuote } from '../data/files.js';
import { awaitsInitialKeys, INITIAL_KEYS_MARKER, setAwaitsInitialKeys } from '../data/initial-keys-marker.js';
import { digestKeyFile } from '../data/loaded-key-file.js';
import { KEYS_DIGEST_FILE } from '../data/saved-files.js';
import type { Endpoint } from '../endpoint/endpoint.js';
import type { ResolvedOptions } from '../resolve-options.js';
import type { Host } from './host.js';
import type { RemoteMembers } from './remote-members.js';

/** Writes the keys, and then lets the endpoints serve. Rejects with StartError. */
type LoadInitialKeys = (client: EtcdClient) => Promise<void>;

/** Returns whether `dataDir` has a cluster that does not wait for its initial keys. */
export function skipsInitialKeys(dataDir: string | undefined): boolean {
  return dataDir !== undefined && peekDescription(dataDir) !== undefined && !awaitsInitialKeys(dataDir);
}

/** Returns the validated keys; undefined without the option, or if the cluster exists. Rejects with StartError. */
export async function readInitialKeys(
  { initialKeys, dataDir, initialMembers, settings }: ResolvedOptions,
  remote: RemoteMembers | undefined,
): Promise<KeyFile | undefined> {
  if (initialKeys == null || skipsInitialKeys(dataDir)) return undefined;
  const name = nameOf('initialKeys');
  if (initialKeys === '') throw invalidOption(`${name} is empty; name a YAML or JSON file`);
  // Each process would load the keys, and a late one would overwrite what clients have written since.
  if (remote !== undefined && remote.initial.members.length > 1) {
    throw invalidOption(`${name} needs all members in one process; remove it, and run kvorum import once they run`);
  }
  if (2 * initialMembers.filter(({ autoStart }) => autoStart).length <= initialMembers.length) {
    throw invalidOption(`${name} needs a quorum at the start; remove autoStart: false from enough members`);
  }
  const { checkEntrySizes, readKeyFile, toKeyFile } = await import('../../key-file/index.js');
  try {
    const file = typeof initialKeys === 'string' ? await readKeyFile(initialKeys) : toKeyFile(initialKeys, name);
    checkEntrySizes(file, settings.maxRequestBytes);
    return file;
  } catch (error) {
    throw error instanceof KvorumError ? new StartError(error.code, error.message, { cause: error }) : error;
  }
}

/**
 * Marks a new directory, and returns the step that loads `file` if the directory has the mark. Throws StartError if it
 * has the mark of an earlier start and there is no file.
 */
export function prepareInitialKeys(
  file: KeyFile | undefined,
  resolved: ResolvedOptions,
  directory: DataDirectory,
  endpoints: readonly Endpoint[],
  logger: Logger,
): LoadInitialKeys | undefined {
  const name = nameOf('initialKeys');
  const isMarkWrong = (file !== undefined) !== awaitsInitialKeys(directory.path);
  if (isMarkWrong && directory.describe() === undefined)
    setAwaitsInitialKeys(directory.path, file !== undefined, directory.isDurable);
  if (!awaitsInitialKeys(directory.path)) return undefined;
  if (file === undefined) {
    throw new StartError(
      'KVORUM_DATA_DIR_MISMATCH',
      `the cluster in ${directory.path} has not loaded all its initial keys; start it with ${name} again, or remove ` +
        `${join(directory.path, INITIAL_KEYS_MARKER)} to use it as it is`,
    );
  }
  const releases = endpoints.map(endpoint => endpoint.deferServing());
  return async client => {
    const { applyImport, planImport } = await import('../../key-file/index.js');
    logger.info({ source: file.name, keys: file.entries.length }, 'loading the initial keys');
    try {
      // A snapshot or another server can have given a key a lease, which would delete it.
      const load = async () => applyImport(client, await planImport(client, file, { writesLeased: true }));
      // No client is served yet, so a conflict is an expiry. After the first pass, no key of the file has a lease.
      if ((await load()).conflicts.length > 0) await load();
      for (const warning of file.warnings) logger.warn(`${file.name}: ${warning}`);
    } catch (cause) {
      throw explainLoadError(cause, file, resolved.dataDir);
    }
    directory.checkOwned();
    setAwaitsInitialKeys(directory.path, false, directory.isDurable);
    for (const release of releases) release();
  };
}

/**
 * Records the digest of the key file if the start has loaded it, and otherwise logs that it was skipped. That is a
 * warning only while the file differs from the loaded one, because a dev script passes the same file every time.
 */
export async function noteKeyFile(host: Host, wasLoaded: boolean): Promise<void> {
  const { options, directory, logger } = host.resources;
  if (typeof options.initialKeys !== 'string' || directory.isEphemeral) return;
  const path = resolve(options.initialKeys);
  const sha256 = digestKeyFile(path);
  let loaded = wasLoaded ? sha256 : directory.saved.read(KEYS_DIGEST_FILE)?.sha256;
  // The cluster has begun without the file, or with a release that kept no digest.
  if (loaded === undefined && sha256 !== undefined && (await hasKeysOf(host, path))) loaded = sha256;
  // After a failure, as on a full disk, the next start compares the keys or warns.
  attempt(() => directory.saved.write(KEYS_DIGEST_FILE, { path, sha256: loaded }));
  if (wasLoaded) return;
  const rule = `${nameOf('initialKeys')} is only for a new cluster`;
  if (sha256 === undefined || sha256 === loaded) return logger.info(`${rule}, and ${directory.path} has one`);
  const difference = loaded === undefined ? 'the keys of the cluster' : 'the file that the cluster has loaded';
  // The user's shell may be in another folder, and may have variables that select another cluster.
  const command = `kvorum import ${shellQuote(path)} --data-dir ${shellQuote(resolve(directory.path))}`;
  logger.warn(`${options.initialKeys} differs from ${difference}, and ${rule}; to load the file, run: ${command}`);
}

/** Returns whether an import of the key file would change nothing; false if that cannot be determined now. */
async function hasKeysOf(host: Host, path: string): Promise<boolean> {
  if (host.controls.topology.leader() === undefined) return false;
  const { planImport, readKeyFile } = await import('../../key-file/index.js');
  using client = host.client();
  try {
    return (await planImport(client, await readKeyFile(path))).changes.length === 0;
  } catch {
    // The import that the warning recommends reports the cause.
    return false;
  }
}

function explainLoadError(cause: unknown, { name }: KeyFile, dataDir: string | undefined): StartError {
  if (cause instanceof KvorumError) return new StartError(cause.code, cause.message, { cause });
  const { message } = cause as Error;
  if (!message.endsWith('database space exceeded')) {
    return new StartError('KVORUM_START_FAILED', `cannot load ${name}: ${message}; start again to continue`, { cause });
  }
  // The alarm would outlast a restart.
  const remedy = `${dataDir === undefined ? '' : `remove ${dataDir} and `}raise ${nameOf('quotaBackendBytes')}`;
  return new StartError('KVORUM_NO_SPACE', `cannot load ${name}: ${message}; ${remedy}, or free disk space`, { cause });
}
