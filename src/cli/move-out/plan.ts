/**
 * The cluster that etcd is to be on machines of its own: names, URLs, token and files that belong together.
 *
 * Every text in it goes into a shell script, a systemd unit and YAML as it stands: what would have to be quoted there is
 * refused here.
 */
import { invalidOption } from '../../host/start-error.js';

export interface PlannedMember {
  readonly name: string;
  /** As an URL has it: an IPv6 address in brackets. */
  readonly host: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  /** Where it listens: a host's name is no address that can be bound. */
  readonly listenClientUrl: string;
  readonly listenPeerUrl: string;
  readonly dataDir: string;
}

/** Paths on the hosts. */
export interface CertificateFiles {
  readonly cert: string;
  readonly key: string;
  readonly ca?: string | undefined;
  /** Only who shows a certificate of that authority may speak. */
  readonly clientAuth: boolean;
}

export interface Plan {
  readonly members: readonly PlannedMember[];
  /** `m1=http://…,m2=…` */
  readonly initialCluster: string;
  readonly token: string;
  readonly metricsPort: number;
  /** Undefined: clients, or peers, speak without TLS. */
  readonly clientTls: CertificateFiles | undefined;
  readonly peerTls: CertificateFiles | undefined;
}

export interface PlanSettings {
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

/** Throws StartError. */
export function planOf(settings: PlanSettings): Plan {
  const { token, dataDir, clientPort, peerPort, clientTls, peerTls } = settings;
  if (!/^[\w.-]+$/.test(token)) {
    throw invalidOption(`--initial-cluster-token is letters, digits, dots and dashes, not "${token}"`);
  }
  checkPath('data-dir', dataDir);
  if (clientPort === peerPort) throw invalidOption('--client-port and --peer-port must differ');
  const members = hostsOf(settings.hosts).map(({ name, host }) => {
    const urlOf = (tls: unknown, port: number, at = host): string => `${tls ? 'https' : 'http'}://${at}:${port}`;
    const address = isAddress(host) ? host : '0.0.0.0';
    return {
      ...{ name, host, dataDir: `${dataDir.replace(/\/+$/, '')}/${name}` },
      ...{ clientUrl: urlOf(clientTls, clientPort), listenClientUrl: urlOf(clientTls, clientPort, address) },
      ...{ peerUrl: urlOf(peerTls, peerPort), listenPeerUrl: urlOf(peerTls, peerPort, address) },
    };
  });
  const initialCluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
  const metricsPort = Math.max(clientPort, peerPort) + 1;
  return { members, initialCluster, token, metricsPort, clientTls, peerTls };
}

/** The flags that `etcd` is started with, whatever starts it. */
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
    // Without its restored data a member must not found an empty cluster.
    '--initial-cluster-state=existing',
    ...tlsFlags('', 'client-cert-auth', clientTls),
    ...tlsFlags('peer-', 'peer-client-cert-auth', peerTls),
  ];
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

/** Throws StartError for a path that is not absolute, or would have to be quoted somewhere. */
export function checkPath(flag: string, path: string): void {
  if (/^\/[\w./+@-]*$/.test(path)) return;
  throw invalidOption(`--${flag} is a path on the hosts, from / on and without blanks or signs, not "${path}"`);
}

/** Throws StartError. */
function hostsOf(text: string): { name: string; host: string }[] {
  const hosts = text.split(',').map(part => {
    const [, name, host] =
      /^([A-Za-z0-9][\w.-]*)=(\[[\da-fA-F:]+\]|[A-Za-z0-9][A-Za-z0-9.-]*)$/.exec(part.trim()) ?? [];
    if (name !== undefined && host !== undefined) return { name, host };
    throw invalidOption(`--hosts: "${part}" is not NAME=ADDRESS; write m1=10.0.0.1,m2=10.0.0.2,m3=10.0.0.3`);
  });
  for (const part of ['name', 'host'] as const) {
    // Host names ignore case, and so do the file systems of macOS and Windows.
    const all = hosts.map(each => each[part].toLowerCase());
    const twice = all.find((each, at) => all.indexOf(each) !== at);
    if (twice !== undefined) throw invalidOption(`--hosts has ${twice} twice; each member has a host of its own`);
  }
  const reserved = hosts.find(({ name }) => /^(readme\.md|snapshot\.db)$/i.test(name));
  if (reserved !== undefined) throw invalidOption(`--hosts: ${reserved.name} is a generated file; choose another name`);
  return hosts;
}

function isAddress(host: string): boolean {
  return host.startsWith('[') || /^\d+(\.\d+){3}$/.test(host);
}
