/**
 * The plan of the new etcd cluster: member names, URLs, token and certificate paths.
 *
 * All values are inserted unquoted into a shell script, a systemd unit and YAML, so values that would need quoting are
 * rejected here.
 */
import { invalidOption } from '../../base/start-error.js';
import type { Restrictions } from '../../host/config/restrictions.js';

export interface PlannedMember {
  readonly name: string;
  /** The host as written in a URL: an IPv6 address is in brackets. */
  readonly host: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  /** The URL to bind. etcd binds no host name except localhost, so any other is replaced by 0.0.0.0. */
  readonly listenClientUrl: string;
  readonly listenPeerUrl: string;
  readonly dataDir: string;
}

/** Paths on the hosts. */
export interface CertificateFiles {
  readonly cert: string;
  readonly key: string;
  readonly ca?: string | undefined;
  /** Whether every client must present a certificate signed by `ca`. */
  readonly clientAuth: boolean;
}

export interface Plan {
  readonly members: readonly PlannedMember[];
  /** `m1=http://…,m2=…` */
  readonly initialCluster: string;
  readonly token: string;
  readonly metricsPort: number;
  /** The certificates for clients. Undefined means no TLS, as for `peerTls`. */
  readonly clientTls: CertificateFiles | undefined;
  readonly peerTls: CertificateFiles | undefined;
  readonly restrictions: Restrictions;
}

interface PlanSettings {
  /** `m1=10.0.0.1,m2=10.0.0.2` */
  readonly hosts: string;
  readonly token: string;
  /** Parent of the members' data directories. */
  readonly dataDir: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly clientTls: CertificateFiles | undefined;
  readonly peerTls: CertificateFiles | undefined;
}

/** Builds a plan without restrictions. Throws StartError for invalid settings. */
export function createPlan(settings: PlanSettings): Plan {
  const { token, dataDir, clientPort, peerPort, clientTls, peerTls } = settings;
  if (!/^[\w.-]+$/.test(token)) {
    throw invalidOption(`--initial-cluster-token must consist of letters, digits, dots and dashes, got "${token}"`);
  }
  checkPath('data-dir', dataDir);
  if (clientPort === peerPort) throw invalidOption('--client-port and --peer-port must differ');
  const members = parseHosts(settings.hosts).map(({ name, host }) => {
    const formatUrl = (tls: unknown, port: number, at = host): string => `${tls ? 'https' : 'http'}://${at}:${port}`;
    const address = canBind(host) ? host : '0.0.0.0';
    return {
      name,
      host,
      dataDir: `${dataDir.replace(/\/+$/, '')}/${name}`,
      clientUrl: formatUrl(clientTls, clientPort),
      listenClientUrl: formatUrl(clientTls, clientPort, address),
      peerUrl: formatUrl(peerTls, peerPort),
      listenPeerUrl: formatUrl(peerTls, peerPort, address),
    };
  });
  const initialCluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
  const metricsPort = Math.max(clientPort, peerPort) + 1;
  return { members, initialCluster, token, metricsPort, clientTls, peerTls, restrictions: {} };
}

/** Returns the `etcd` flags of a member, for both the systemd unit and the static pod. */
export function etcdFlags(plan: Plan, member: PlannedMember): string[] {
  const { clientTls, peerTls } = plan;
  return [
    `--name=${member.name}`,
    `--data-dir=${member.dataDir}`,
    `--listen-client-urls=${member.listenClientUrl}`,
    `--advertise-client-urls=${member.clientUrl}`,
    `--listen-peer-urls=${member.listenPeerUrl}`,
    `--initial-advertise-peer-urls=${member.peerUrl}`,
    `--initial-cluster=${plan.initialCluster}`,
    `--initial-cluster-token=${plan.token}`,
    // A member that lacks its restored data must not bootstrap an empty cluster.
    '--initial-cluster-state=existing',
    ...tlsFlags('', 'client-cert-auth', clientTls),
    ...tlsFlags('peer-', 'peer-client-cert-auth', peerTls),
    ...Object.entries(plan.restrictions).map(([name, value]) => `--${name}=${value}`),
  ];
}

/** Returns the files that etcd reads on each host. */
export function listHostFiles({ clientTls, peerTls, restrictions }: Plan): string[] {
  const certificates = [clientTls, peerTls].flatMap(tls => [tls?.cert, tls?.key, tls?.ca]);
  const paths = [...certificates, ...listRestrictionFiles(restrictions).map(([, path]) => path)];
  return [...new Set(paths.filter(path => path !== undefined))];
}

/** Returns the revocation lists and the keys of tokens, each with its flag. */
export function listRestrictionFiles(restrictions: Restrictions): [flag: string, path: string][] {
  return Object.entries(restrictions).flatMap(([flag, value]) => {
    const paths = flag.endsWith('-file') ? [value] : (value.match(/(?<=,(?:pub|priv)-key=)[^,]*/g) ?? []);
    return paths.map((path): [string, string] => [flag, path]);
  });
}

function tlsFlags(prefix: string, clientAuthFlag: string, tls: CertificateFiles | undefined): string[] {
  if (tls === undefined) return [];
  return [
    `--${prefix}cert-file=${tls.cert}`,
    `--${prefix}key-file=${tls.key}`,
    ...(tls.ca === undefined ? [] : [`--${prefix}trusted-ca-file=${tls.ca}`]),
    ...(tls.clientAuth ? [`--${clientAuthFlag}`] : []),
  ];
}

/** Throws StartError if `path` is relative or would need quoting. */
export function checkPath(flag: string, path: string): void {
  if (/^\/[\w./+@-]*$/.test(path)) return;
  throw invalidOption(`--${flag} must be an absolute path without spaces or special characters, got "${path}"`);
}

/** Parses `--hosts`. Throws StartError for an invalid, duplicate or reserved entry. */
function parseHosts(text: string): { name: string; host: string }[] {
  const hosts = text.split(',').map(part => {
    const [, name, host] =
      /^([A-Za-z0-9][\w.-]*)=(\[[\da-fA-F:]+\]|[A-Za-z0-9][A-Za-z0-9.-]*)$/.exec(part.trim()) ?? [];
    if (name !== undefined && host !== undefined) return { name, host };
    throw invalidOption(`--hosts: "${part}" is not NAME=ADDRESS; use m1=10.0.0.1,m2=10.0.0.2,m3=10.0.0.3`);
  });
  for (const part of ['name', 'host'] as const) {
    // Host names ignore case, and so do the file systems of macOS and Windows.
    const all = hosts.map(each => each[part].toLowerCase());
    const twice = all.find((each, at) => all.indexOf(each) !== at);
    if (twice !== undefined) throw invalidOption(`--hosts has ${twice} twice; names and hosts must be unique`);
  }
  const reserved = hosts.find(({ name }) => /^(readme\.md|snapshot\.db)$/i.test(name));
  if (reserved !== undefined) throw invalidOption(`--hosts: ${reserved.name} is a generated file; choose another name`);
  return hosts;
}

function canBind(host: string): boolean {
  return host === 'localhost' || host.startsWith('[') || /^\d+(\.\d+){3}$/.test(host);
}
