/**
 * Keeps what a first start produces: the objects that the API server writes into an empty store, and its certificate.
 *
 *     kubernetes-<hash of the binary's identity and the flags>.json     SHA-256 of the JSON, a newline, the JSON
 *
 * A file appears by a rename, so concurrent processes read one complete version. The cache only saves time: a file that
 * is missing, damaged, outdated or not writable leads to a first start, never to an error.
 */
import { createHash, randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, realpathSync, rmSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { KVORUM_VERSION } from '../base/version.js';
import { readBoundedFile } from '../runtime/bounded-input.js';
import { attempt } from '../runtime/file-errors.js';
import { TEXT_FILE } from '../runtime/input-limits.js';
import { platform } from '../runtime/platform.js';
import { realClock } from '../runtime/real-clock.js';
import { replaceFile } from '../runtime/rename.js';
import type { ServingCertificate } from './credentials.js';
import type { Flags } from './program.js';

export interface BootstrapData {
  /** The version that the API server has reported. A version manager's wrapper script can run another one later. */
  readonly version: string;
  readonly certificate: ServingCertificate;
  /** Keys with their values in base64, the oldest first. */
  readonly objects: readonly (readonly [key: string, value: string])[];
}

/** Far below the validity of the certificate. Older files are removed, also those of other binaries. */
const AGE_MS_MAX = 30 * 24 * 3_600_000;
/** A file that is still incomplete after this time belongs to a process that was killed. */
const PARTIAL_AGE_MS_MAX = 60_000;
const FILE_NAME = /^kubernetes-[\da-f]{32}\.json(\.[\da-f]{16})?$/;
/** Flags whose files configure the API server, as opposed to files that it writes. */
const INPUT_FILE_FLAG = /-(config|(?<!log-)file)$/;

export class BootstrapCache {
  readonly #path: string | undefined;

  /** `flags` must not contain values that differ between starts, such as ports. */
  constructor(directory: string | false | undefined, binary: string, flags: Flags) {
    this.#path = attempt(() =>
      directory === false
        ? undefined
        : resolve(directory ?? findCacheDirectory(), `kubernetes-${identify(binary, flags)}.json`),
    );
  }

  read(): BootstrapData | undefined {
    const path = this.#path;
    if (path === undefined) return undefined;
    return attempt(() => {
      const { uid, mode } = statSync(path);
      // Another user could have added a role binding, or could know the certificate's key.
      if (process.getuid !== undefined && (uid !== process.getuid() || (mode & 0o077) !== 0)) return undefined;
      const [digest, json = ''] = readFileSync(path, 'utf8').split('\n');
      if (digest !== sha256(json)) return undefined;
      const { writtenAtMs, ...data }: BootstrapData & { readonly writtenAtMs: number } = JSON.parse(json);
      const ageMs = realClock.wallMs() - writtenAtMs;
      return ageMs >= 0 && ageMs < AGE_MS_MAX ? data : undefined;
    });
  }

  write(data: BootstrapData): void {
    const path = this.#path;
    if (path === undefined) return;
    const json = JSON.stringify({ ...data, writtenAtMs: realClock.wallMs() });
    const temporary = `${path}.${randomBytes(8).toString('hex')}`;
    attempt(() => {
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
      replaceFile(path, `${sha256(json)}\n${json}`, { temporary });
      removeOldFiles(dirname(path));
    });
  }
}

function findCacheDirectory(): string {
  const { KVORUM_CACHE_DIR, LOCALAPPDATA, XDG_CACHE_HOME } = process.env;
  if (KVORUM_CACHE_DIR) return KVORUM_CACHE_DIR;
  switch (platform.userDataConvention) {
    case 'local-app-data':
      return join(LOCALAPPDATA || join(homedir(), 'AppData', 'Local'), 'kvorum', 'cache');
    case 'library':
      return join(homedir(), 'Library', 'Caches', 'kvorum');
    case 'xdg':
      return join(XDG_CACHE_HOME || join(homedir(), '.cache'), 'kvorum');
  }
}

/** Hashes everything on which the objects depend. Reading the binary would take a tenth of the start. */
function identify(binary: string, flags: Flags): string {
  const { size, mtimeMs } = statSync(binary);
  const settings = Object.keys(flags)
    .sort()
    .map(name => {
      const value = String(flags[name]);
      const file = INPUT_FILE_FLAG.test(name) ? attempt(() => readBoundedFile(value, TEXT_FILE)) : undefined;
      return [name, value, file?.toString('base64')];
    });
  const variables = Object.entries(process.env).filter(([name]) => name.startsWith('KUBE_'));
  const identity = [KVORUM_VERSION, realpathSync(binary), size, mtimeMs, settings, variables.sort()];
  return sha256(JSON.stringify(identity)).slice(0, 32);
}

function removeOldFiles(directory: string): void {
  for (const name of readdirSync(directory).filter(each => FILE_NAME.test(each))) {
    const path = join(directory, name);
    const limitMs = name.endsWith('.json') ? AGE_MS_MAX : PARTIAL_AGE_MS_MAX;
    attempt(() => realClock.wallMs() - statSync(path).mtimeMs > limitMs && rmSync(path));
  }
}

function sha256(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}
