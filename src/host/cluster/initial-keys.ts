/**
 * The option `initialKeys`, in the order of a start:
 *
 *     read and validate -> mark the new directory -> create the cluster -> import -> remove the mark -> serve clients
 *
 * A start that finds the mark continues the import. The code for key files is loaded only if there are keys to load.
 */
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { KvorumError } from '../../base/errors.js';
import { invalidOption, StartError } from '../../base/start-error.js';
import type { EtcdClient } from '../../client/client.js';
import type { KeyFile } from '../../key-file/index.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { attempt } from '../../runtime/file-errors.js';
import { TEXT_FILE } from '../../runtime/input-limits.js';
import { nameOf } from '../config/option-names.js';
import { OPTIONS } from '../config/schema.js';
import { peekDescription } from '../data/description.js';
import type { DataDirectory } from '../data/directory.js';
import { shellQuote } from '../data/files.js';
import { awaitsInitialKeys, INITIAL_KEYS_MARKER, setAwaitsInitialKeys } from '../data/initial-keys-marker.js';
import { KEYS_DIGEST_FILE } from '../data/saved-files.js';
import type { Endpoint } from '../endpoint/endpoint.js';
import type { ResolvedOptions } from '../resolve-options.js';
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
 * Records the digest of the key file, and logs if the start has skipped it. That is a warning only if the file differs
 * from that of the previous start, because a dev script passes the same file every time.
 */
export function noteKeyFile(
  { initialKeys: path }: ResolvedOptions,
  directory: DataDirectory,
  wasLoaded: boolean,
  logger: Logger,
): void {
  if (typeof path !== 'string' || directory.isEphemeral) return;
  const sha256 = attempt(() => digestKeyFile(path));
  const isChanged = sha256 !== undefined && sha256 !== directory.saved.read(KEYS_DIGEST_FILE)?.sha256;
  // After a failure, as on a full disk, the next start warns.
  if (isChanged) attempt(() => directory.saved.write(KEYS_DIGEST_FILE, { sha256 }));
  if (wasLoaded) return;
  const target = directory.path === OPTIONS.dataDir.commandDefault ? '' : ` --data-dir ${shellQuote(directory.path)}`;
  const cause = `${nameOf('initialKeys')} is only for a new cluster, and ${directory.path} has one`;
  logger[isChanged ? 'warn' : 'info'](`${cause}; to load the file, run: kvorum import ${shellQuote(path)}${target}`);
}

/** Returns undefined for a pipe or a device, whose read could block. */
function digestKeyFile(path: string): string | undefined {
  if (!statSync(path).isFile()) return undefined;
  return createHash('sha256').update(readBoundedFile(path, TEXT_FILE)).digest('hex');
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
