/** The flags `--cacert`, `--cert`, `--key` and `--insecure-skip-tls-verify`, with etcdctl's variables. */
import { invalidOption } from '../../base/start-error.js';
import type { ConnectOptions, TlsOptions } from '../../client/connect.js';
import type { RecordedTls } from '../../host/data/running-record.js';
import { readPemFile } from '../../runtime/pem-file.js';
import type { FlagTable, SomeFlagValues } from '../args/flag.js';

export const tlsFlags = {
  cacert: {
    kind: 'text',
    placeholder: 'FILE',
    help: 'CA certificates that verify the servers, PEM',
    variable: 'ETCDCTL_CACERT',
    conflictsWithVariable: true,
  },
  cert: {
    kind: 'text',
    placeholder: 'FILE',
    help: 'client certificate, PEM',
    variable: 'ETCDCTL_CERT',
    conflictsWithVariable: true,
  },
  key: {
    kind: 'text',
    placeholder: 'FILE',
    help: 'key of the client certificate, PEM',
    variable: 'ETCDCTL_KEY',
    conflictsWithVariable: true,
  },
  'insecure-skip-tls-verify': {
    kind: 'boolean',
    help: 'skip certificate verification; for tests only',
    variable: 'ETCDCTL_INSECURE_SKIP_TLS_VERIFY',
    conflictsWithVariable: true,
  },
} as const satisfies FlagTable;

/** Reads the files that the flags name. Returns undefined if no flag is set. Throws StartError. */
export function readTlsOptions(given: SomeFlagValues<typeof tlsFlags>): TlsOptions | undefined {
  const [ca, cert, key] = (['cacert', 'cert', 'key'] as const).map(name => {
    const path = given[name];
    return path === undefined ? undefined : readPem(name, path);
  });
  if ((cert === undefined) !== (key === undefined)) {
    throw invalidOption(`--cert and --key must be used together; add --${cert === undefined ? 'cert' : 'key'}`);
  }
  const skips = given['insecure-skip-tls-verify'] === true;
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

function readPem(name: string, path: string): string {
  if (path === '') throw invalidOption(`empty string is passed to --${name} option`);
  return readPemFile(`--${name}`, path, name === 'key' ? 'private key' : 'certificate');
}
