/** The size limits of users' files and streams, which docs/commands.md states. Each is far above real use. */
import type { KvorumErrorCode } from '../base/errors.js';
import { escapeLine } from '../base/escape.js';
import { StartError } from '../base/start-error.js';
import type { InputLimit } from './bounded-input.js';

const KIB = 1024;
const MIB = 1024 * KIB;

/** The limit for a certificate, a key or a revocation list. A bundle of all public authorities has about 200 KiB. */
export const CREDENTIAL_FILE = defineLimit(
  'a file of certificates, keys or revocations',
  16 * MIB,
  'check the path',
  'KVORUM_INVALID_CERTIFICATE',
);

/** The limit for a manifest of Kubernetes, or a kustomization. */
export const MANIFEST_FILE = defineLimit(
  'a manifest',
  64 * MIB,
  'check the path, or split it',
  'KVORUM_INVALID_MANIFEST',
);

/** The limit for settings in YAML. etcd's sample has 5 KiB, and parsing may take 700 times the size in memory. */
export const CONFIG_FILE = defineLimit('a configuration file', 256 * KIB, 'check the path');

/** The limit for the script of a benchmark. */
export const SCRIPT_FILE = defineLimit('a script', 64 * MIB, 'let setup() read its data');

/** The limit for any other file, such as a report or a dashboard. */
export const TEXT_FILE = defineLimit('this file', 64 * MIB, 'check the path');

/** The limit for a password, a confirmation or a command of `watch -i` on standard input. */
export const INPUT_LINE = defineLimit('a line', 2 * MIB, 'check what is redirected to the command');

/** Returns the limit for the standard input of `put` or `txn`. A server accepts 1.5 MiB by default. */
export function createRequestLimit(subject: string, maxRequestBytes = 0): InputLimit {
  const remedy = 'check what is redirected to the command, or raise --max-request-bytes';
  return defineLimit(subject, Math.max(64 * MIB, maxRequestBytes), remedy);
}

/** Returns a limit whose error is a StartError such as `NAME: a manifest is limited to 64 MiB; split it`. */
function defineLimit(
  subject: string,
  bytesMax: number,
  remedy: string,
  code: KvorumErrorCode = 'KVORUM_INVALID_OPTION',
): InputLimit {
  const size = bytesMax < MIB ? `${bytesMax / KIB} KiB` : `${Math.floor(bytesMax / MIB)} MiB`;
  return {
    bytesMax,
    tooLarge: name => new StartError(code, escapeLine(`${name}: ${subject} is limited to ${size}; ${remedy}`)),
  };
}
