/**
 * Reads `--cacert`, `--cert`, `--key` and `--insecure-skip-tls-verify` as etcdctl does: from the command line or from
 * ETCDCTL_CACERT and so on, but not from both.
 */
import { readFileSync } from 'node:fs';
import type { ConnectOptions, TlsOptions } from '../../client/connect.js';
import type { RecordedTls } from '../../host/data/running-record.js';
import { invalidOption, StartError } from '../../host/start-error.js';
import { readVariable } from '../args/arguments.js';
import type { FlagTable } from '../args/help.js';

export const tlsFlags = {
  cacert: { type: 'string', placeholder: 'FILE', help: 'CA certificates that verify the servers, PEM' },
  cert: { type: 'string', placeholder: 'FILE', help: 'client certificate, PEM' },
  key: { type: 'string', placeholder: 'FILE', help: 'key of the client certificate, PEM' },
  'insecure-skip-tls-verify': { type: 'boolean', help: 'skip certificate verification; for tests only' },
} as const satisfies FlagTable;

type FlagValues = { readonly [Name in keyof typeof tlsFlags]?: string | boolean | undefined };

/** Reads the TLS options from the flags and the environment. Returns undefined if none is set. Throws StartError. */
export function tlsOptionsOf(given: FlagValues, environment: NodeJS.ProcessEnv): TlsOptions | undefined {
  const [ca, cert, key] = (['cacert', 'cert', 'key'] as const).map(name => {
    const path = readSetting(name, given, environment);
    return path === undefined ? undefined : readPem(name, String(path));
  });
  if ((cert === undefined) !== (key === undefined)) {
    throw invalidOption(`--cert and --key must be used together; add --${cert === undefined ? 'cert' : 'key'}`);
  }
  const skips = String(readSetting('insecure-skip-tls-verify', given, environment) ?? false) === 'true';
  if (ca === undefined && cert === undefined && !skips) return undefined;
  return {
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined || key === undefined ? {} : { cert, key }),
    ...(skips ? { insecureSkipVerify: true } : {}),
  };
}

/** Adds the files of a running cluster for the TLS settings that the user has not given. Throws StartError. */
export function withRecordedTls<Options extends ConnectOptions>(options: Options, files?: RecordedTls): Options {
  if (files === undefined) return options;
  const { ca = readPem('cacert', files.ca), ...given } = options.tls ?? {};
  const client =
    given.cert !== undefined || files.cert === undefined || files.key === undefined
      ? {}
      : { cert: readPem('cert', files.cert), key: readPem('key', files.key) };
  return { ...options, tls: { ...given, ...client, ca } };
}

/** Returns the name of etcdctl's environment variable for a TLS flag. */
export function tlsVariable(name: keyof FlagValues): string {
  return `ETCDCTL_${name.toUpperCase().replaceAll('-', '_')}`;
}

function readSetting(
  name: keyof FlagValues,
  given: FlagValues,
  environment: NodeJS.ProcessEnv,
): string | boolean | undefined {
  const variable = tlsVariable(name);
  const value = readVariable(environment, variable);
  if (value === undefined) return given[name];
  if (given[name] === undefined) return value;
  throw invalidOption(
    `conflicting environment variable is shadowed by corresponding command-line flag: unset ${variable} or drop --${name}`,
  );
}

function readPem(name: string, path: string): string {
  if (path === '') throw invalidOption(`empty string is passed to --${name} option`);
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    throw new StartError(
      'KVORUM_FILE_ACCESS',
      `--${name}: cannot read ${path}: ${(error as NodeJS.ErrnoException).code}`,
    );
  }
}
