/**
 * Gives the new cluster the restrictions of the source. A flag of `migrate` replaces the source's value, and an empty
 * one drops it. A value that names files or hosts cannot be copied, so the command fails without its flag.
 */
import { formatList } from '../../base/prose.js';
import { invalidOption } from '../../base/start-error.js';
import type { Restrictions } from '../../host/config/restrictions.js';
import type { FlagTable, SomeFlagValues } from '../args/flag.js';
import { findRunningCluster } from '../connect/running-cluster.js';
import { isSameEndpoint, type Server } from '../connect/server.js';
import { checkPath, listRestrictionFiles, type Plan } from './plan.js';

export const restrictionFlags = {
  'client-crl-file': { kind: 'text', placeholder: 'FILE', help: 'revoked client certificates, DER' },
  'client-cert-allowed-hostname': { kind: 'text', placeholder: 'H1,H2,…', help: 'names of the accepted clients' },
  'peer-crl-file': { kind: 'text', placeholder: 'FILE', help: 'revoked peer certificates, DER' },
  'peer-cert-allowed-cn': { kind: 'text', placeholder: 'N1,N2,…', help: 'common names of the accepted peers' },
  'peer-cert-allowed-hostname': { kind: 'text', placeholder: 'H1,H2,…', help: 'host names of the accepted peers' },
  'cipher-suites': { kind: 'text', placeholder: 'S1,S2,…', help: 'TLS 1.2 cipher suites' },
  'tls-min-version': { kind: 'text', placeholder: 'VERSION', help: 'TLS1.2 or TLS1.3' },
  'tls-max-version': { kind: 'text', placeholder: 'VERSION', help: 'TLS1.2 or TLS1.3' },
  cors: { kind: 'text', placeholder: 'O1,O2,…', help: 'web origins, each with a port' },
  'host-whitelist': { kind: 'text', placeholder: 'H1,H2,…', help: 'host names in HTTP requests without TLS' },
  'enable-grpc-gateway': { kind: 'text', placeholder: 'true|false', help: 'serve the JSON API' },
  'auth-token': { kind: 'text', placeholder: 'SPEC', help: 'simple, or jwt,sign-method=RS256,pub-key=FILE,…' },
  'auth-token-ttl': { kind: 'text', placeholder: 'SECONDS', help: 'idle time after which a simple token expires' },
  'bcrypt-cost': { kind: 'text', placeholder: 'N', help: 'bcrypt cost of password hashes' },
  'max-txn-ops': { kind: 'text', placeholder: 'N', help: 'maximum number of operations in a transaction' },
  'max-request-bytes': { kind: 'text', placeholder: 'BYTES', help: 'maximum size of a write request' },
  'quota-backend-bytes': { kind: 'text', placeholder: 'BYTES', help: 'store size that raises the NOSPACE alarm' },
  'max-concurrent-streams': { kind: 'text', placeholder: 'N', help: 'maximum number of calls per connection' },
  'grpc-keepalive-min-time': { kind: 'text', placeholder: 'DURATION', help: "shortest interval of a client's pings" },
} as const satisfies FlagTable;

type Name = keyof typeof restrictionFlags;
type Given = SomeFlagValues<typeof restrictionFlags>;

const NAMES = Object.keys(restrictionFlags) as Name[];
/** etcd accepts only one of these, so either stands for the other. */
const PEER_NAME_FLAGS: readonly Name[] = ['peer-cert-allowed-cn', 'peer-cert-allowed-hostname'];
/** The flags whose values name files or hosts of the source. */
const LOCAL_FLAGS: readonly Name[] = [
  'client-crl-file',
  'peer-crl-file',
  ...PEER_NAME_FLAGS,
  'host-whitelist',
  'auth-token',
];
/** Peer URLs carry all data. With one CA, a certificate that a flag for clients rejects must not be accepted there. */
const PEER_COUNTERPARTS: Partial<Record<Name, Name>> = {
  'client-crl-file': 'peer-crl-file',
  'client-cert-allowed-hostname': 'peer-cert-allowed-hostname',
};
/** The characters that need no quotes in a systemd unit. */
const PLAIN_VALUE = /^[\w.,:=/*@+[\]-]*$/;

/**
 * Returns the restrictions of the source, or undefined unless it is the cluster that runs in `dataDir`. Rejects with
 * StartError if that cluster has not recorded them.
 */
export async function findRestrictions(
  { endpoints }: Server,
  dataDir: string | undefined,
): Promise<Restrictions | undefined> {
  const cluster = await findRunningCluster(dataDir).catch(() => undefined);
  const urls = cluster?.members.flatMap(({ clientUrls }) => clientUrls) ?? [];
  if (!endpoints.some(endpoint => urls.some(url => isSameEndpoint(url, endpoint)))) return undefined;
  if (cluster?.restrictions !== undefined) return cluster.restrictions;
  throw invalidOption(`the cluster in ${cluster?.dataDir} has not recorded its settings; restart it with this kvorum`);
}

/** Returns the restrictions of the new cluster. Throws StartError if one of the source would be lost unnoticed. */
export function carryRestrictions(plan: Plan, given: Given, source: Restrictions): Restrictions {
  const isDecided = (name: Name): boolean =>
    (PEER_NAME_FLAGS.includes(name) ? PEER_NAME_FLAGS : [name]).some(each => given[each] !== undefined);
  const sharesCa = plan.clientTls?.ca === plan.peerTls?.ca;
  const carried: Record<string, string> = {};
  const undecided = new Set<Name>();
  const causes: string[] = [];
  for (const name of NAMES) {
    const missing = findMissingFlag(plan, name);
    if (missing !== undefined && given[name]) throw invalidOption(`--${name} requires --${missing}`);
    // The user has accepted a cluster without that flag, with --plaintext.
    if (missing !== undefined) continue;
    const value = given[name] ?? (isCopyable(name, source[name]) ? source[name] : undefined);
    if (value) carried[name] = value;
    if (source[name] === undefined || given[name] === '') continue;
    const needed = [value === undefined ? name : [], (sharesCa && PEER_COUNTERPARTS[name]) || []].flat();
    const open = needed.filter(each => !isDecided(each));
    for (const each of open) undecided.add(each);
    if (open.length > 0) causes.push(`--${name}=${source[name]}`);
  }
  if (undecided.size > 0) {
    throw invalidOption(
      `the new cluster would lack the source's ${formatList(causes)} on some of its URLs; set ` +
        `${formatList([...undecided].map(name => `--${name}`))} for the new hosts, or to an empty value to do without`,
    );
  }
  checkValues(carried);
  return carried;
}

/** Returns the flag without which etcd would ignore `name`, if the plan lacks it. */
function findMissingFlag({ clientTls, peerTls }: Plan, name: Name): string | undefined {
  if (name.startsWith('client-')) return clientTls?.ca === undefined ? 'trusted-ca-file' : undefined;
  if (name.startsWith('peer-')) return peerTls?.ca === undefined ? 'peer-trusted-ca-file' : undefined;
  const isProtocol = name === 'cipher-suites' || name.startsWith('tls-');
  return isProtocol && (clientTls ?? peerTls) === undefined ? 'cert-file' : undefined;
}

function isCopyable(name: Name, value = ''): boolean {
  return !LOCAL_FLAGS.includes(name) && PLAIN_VALUE.test(value) && (name !== 'cors' || hasPorts(value));
}

/** etcd does not start with an origin that has no port. */
function hasPorts(origins: string): boolean {
  return origins === '*' || origins.split(',').every(origin => /^https?:\/\/.+:\d+$/.test(origin));
}

function checkValues(restrictions: Restrictions): void {
  for (const [name, path] of listRestrictionFiles(restrictions)) checkPath(name, path);
  for (const [name, value] of Object.entries(restrictions)) {
    if (!PLAIN_VALUE.test(value))
      throw invalidOption(`--${name} must have no spaces or special characters, got "${value}"`);
    if (name === 'cors' && !hasPorts(value))
      throw invalidOption(`--cors: etcd requires a port in each origin, as in https://app:8443, got "${value}"`);
  }
  if (PEER_NAME_FLAGS.every(name => name in restrictions)) {
    throw invalidOption('--peer-cert-allowed-cn and --peer-cert-allowed-hostname are mutually exclusive; remove one');
  }
}
