/**
 * Converts etcd's flags to the options of a cluster, by default with one member. Errors that etcd has use its text.
 */

import { invalidOption } from '../../base/start-error.js';
import type { ClusterOptions } from '../../host/config/options.js';
import { OPTIONS } from '../../host/config/schema.js';
import {
  type ClusterDescription,
  findStoredMember,
  hasRemoteMembers,
  peekDescription,
} from '../../host/data/description.js';
import { checkEtcdFiles, hasDefaultMembership, pendingEtcdRestore } from '../../host/data/etcd-files.js';
import type { EtcdIdentity } from '../../host/data/etcd-wal.js';
import type { NamedMember, PeerOptions } from '../../host/peers/options.js';
import { DEFAULT_CLIENT_PORTS } from '../../host/resolve-options.js';
import { canonicalPeerUrls, normalizePeerUrls } from '../../wire/peer-urls.js';
import { clusterOptions, readLabFlags } from '../args/cluster-options.js';
import { CURRENT_FLAGS, findFlag } from '../args/etcd-flags.js';
import type { FlagTexts } from '../args/parse.js';
import { START_FLAGS } from '../args/start-flags.js';
import { isTrue } from '../args/values.js';
import { adjustValues } from './adjust-values.js';
import { peerTlsOptions, unusedPeerTlsWarnings } from './peer-tls-flags.js';

export interface Settings {
  readonly options: ClusterOptions;
  /** To be logged when the member starts. */
  readonly warnings: readonly string[];
  /** The value of --name, if the member is stored under another name. */
  readonly memberName?: string;
  /** Present if --lab is given. */
  readonly servesLab?: true;
  /** Present if the process runs one member and reaches the others at their peer URLs. Otherwise it runs them all. */
  readonly peers?: PeerOptions;
  /** The cluster that etcd's restore has written to the data directory, which must be imported before the start. */
  readonly restored?: EtcdIdentity;
  /** One clause for each variable that takes effect although etcd does not have it, to explain a failed start. */
  readonly foreignVariables?: readonly string[];
}

/** Throws StartError. */
export function resolveSettings(given: FlagTexts): Settings {
  const { values, warnings } = adjustValues(given);
  const get = (flag: string) => values.get(flag) || findFlag(flag)?.defaultText || '';
  rejectUnsupportedFlags(values);
  if (get('logger') !== 'zap') throw invalidOption(`unknown logger option "${get('logger')}"`);
  warnings.push(...ignoredFlagWarnings(values));
  const name = get('name');
  const own = kvorumValues(values);
  if (!isTrue(own.get('ephemeral')) || own.has('data-dir')) own.set('data-dir', own.get('data-dir') || `${name}.etcd`);
  const dataDir = own.get('data-dir');
  const known = dataDir === undefined ? undefined : peekDescription(dataDir);
  const restored = dataDir === undefined ? undefined : restoreIn(dataDir, values);
  if (dataDir !== undefined && restored === undefined) checkEtcdFiles(dataDir, 1);
  const runsOne = known === undefined || known.standsFor !== undefined || isRestoredForProcesses(known, values);
  if (!own.has('members')) own.set('members', String(runsOne ? 1 : known.members.length));
  const options = clusterOptions(own, DEFAULT_CLIENT_PORTS);
  const token = known?.token ?? options.token ?? OPTIONS.token.default;
  const servesLab = readLabFlags(own) === true;
  const common = { warnings, ...(restored && { restored }), ...(servesLab && { servesLab }) };
  const hasData = (known ?? restored) !== undefined;
  if (options.members !== 1 || (!runsOne && known.members.length > 1)) {
    warnings.push(...checkOneProcess(values, hasData));
    return { options: { ...options, token }, ...common };
  }
  const { members, ports, nextFreePorts, listenClientUrls, advertiseClientUrls, listenMetricsUrls, ...others } =
    options;
  const initialCluster =
    (known ?? restored)?.members ?? resolveInitialCluster(values, name, get('initial-advertise-peer-urls'));
  const ownName = known?.standsFor ?? restored?.members.find(({ id }) => id === restored.memberId)?.name ?? name;
  const self = initialCluster.find(member => member.name === ownName) ?? (initialCluster[0] as NamedMember);
  // A configuration file may set listen URLs without advertise URLs.
  const advertise = splitUrls(
    get(values.has('advertise-client-urls') ? 'advertise-client-urls' : 'listen-client-urls'),
  );
  // These URLs serve no gRPC in etcd, so without the gateway they must not give access to keys.
  const httpUrls = splitUrls(get('listen-client-http-urls'));
  const servesKeys = options.enableGrpcGateway !== false;
  const metricsUrls = [...(listenMetricsUrls ?? []), ...(servesKeys ? [] : httpUrls)];
  const member = {
    name: self.name,
    peerUrls: self.peerUrls,
    ...(metricsUrls.length > 0 && { listenMetricsUrls: metricsUrls }),
    ...clientUrls(own.get('port'), splitUrls(get('listen-client-urls')), advertise),
  };
  if (servesKeys) member.listenClientUrls.push(...httpUrls);
  const renamed = name === self.name ? {} : { memberName: name };
  const single = { options: { ...others, token, initialMembers: [member] }, ...common, ...renamed };
  const isAlone = known?.standsFor === undefined ? initialCluster.length === 1 : !hasRemoteMembers(known);
  if (servesLab && !isAlone) {
    throw invalidOption(
      '--lab needs all members in one process; remove it, or use --members instead of --initial-cluster',
    );
  }
  if (isAlone && (servesLab || options.startAddedMembers === true || (known?.added ?? []).length > 0)) {
    warnings.push(...checkOneProcess(values, hasData));
    return single;
  }
  if (options.startAddedMembers === true) warnings.push('--start-added-members has no effect with several processes');
  const joins = get('initial-cluster-state') === 'existing';
  if (joins && !hasData && options.from !== undefined) {
    throw invalidOption('--from seeds a new cluster, and a member that joins gets its data from the leader; remove it');
  }
  const listenUrls = splitUrls(values.get('listen-peer-urls') ?? '');
  const peers: PeerOptions = {
    name: self.name,
    initialCluster,
    token,
    listenUrls: listenUrls.length > 0 ? listenUrls : defaultListenPeerUrls(known, self),
    listensOnDemand: listenUrls.length === 0,
    joins,
    forcesNewCluster: isTrue(get('force-new-cluster')),
    tls: peerTlsOptions(values),
  };
  return { ...single, peers };
}

/**
 * Whether `kvorum snapshot restore` has filled the directory for all members, and the flags name one of them as they do
 * after etcd's restore.
 */
function isRestoredForProcesses({ restored, members }: ClusterDescription, values: FlagTexts): boolean {
  const name = values.get('name') || 'default';
  const names = initialClusterNames(values);
  const isNamed = names.has(name) && names.size === members.length && members.every(each => names.has(each.name));
  return restored !== undefined && isNamed && Number(values.get('members') || 1) === 1;
}

/** Checks the flags of a process that runs all members, and returns warnings. Throws StartError. */
function checkOneProcess(values: FlagTexts, hasData: boolean): string[] {
  if (isTrue(values.get('force-new-cluster'))) {
    throw invalidOption(
      '--force-new-cluster needs a process with one member, without --members, --lab and --start-added-members; ' +
        "after a lost quorum in one process, use 'kvorum member recover --data-dir DIR'",
    );
  }
  if (values.get('initial-cluster-state') === 'existing' && !hasData) {
    throw invalidOption(
      '--initial-cluster-state existing needs a process with one member; remove --members, --lab and --start-added-members',
    );
  }
  const warnings = unusedPeerTlsWarnings(values);
  if (initialClusterNames(values).size > 1) {
    warnings.push('all members run in this process; it does not connect to those of --initial-cluster');
  }
  return warnings;
}

/** Returns the names in --initial-cluster without validating it: with data, etcd ignores the flag. */
function initialClusterNames(values: FlagTexts): Set<string | undefined> {
  return new Set(splitUrls(values.get('initial-cluster') ?? '').map(item => item.split('=')[0]));
}

/** Returns the member's own peer URLs if only this machine can reach them, and otherwise etcd's default. */
function defaultListenPeerUrls(known: ClusterDescription | undefined, self: NamedMember): readonly string[] {
  const { peerUrls } = (known && findStoredMember(known, self.name)) ?? self;
  const isLocal = normalizePeerUrls(peerUrls).every(url => /^https?:\/\/(127(\.\d+){3}|\[::1\]):/.test(url));
  return isLocal ? peerUrls : splitUrls(findFlag('listen-peer-urls')?.defaultText ?? '');
}

/** Returns the cluster of a restore that awaits its import. As in etcd, `--name` names an unnamed member. */
function restoreIn(dataDir: string, values: FlagTexts): EtcdIdentity | undefined {
  const restored = pendingEtcdRestore(dataDir, values.get('wal-dir') || undefined);
  if (restored === undefined || !hasDefaultMembership(restored)) return restored;
  const members = restored.members.map(member => ({ ...member, name: values.get('name') || member.name }));
  return { ...restored, members };
}

function clientUrls(port: string | undefined, listen: string[], advertise: string[]) {
  if (port !== undefined) return { listenClientUrls: [`http://127.0.0.1:${port}`] };
  // With port 0, the member advertises the port that it is actually bound to.
  const hasDynamicPorts = advertise.every(url => /:0+\/?$/.test(url) && listen.includes(url));
  return hasDynamicPorts ? { listenClientUrls: listen } : { listenClientUrls: listen, advertiseClientUrls: advertise };
}

/** Returns the values of the flags that `kvorum start` has, with etcd's defaults and without empty values. */
function kvorumValues(values: FlagTexts): FlagTexts {
  const own: FlagTexts = new Map([...values].filter(([name, value]) => name in START_FLAGS && value !== ''));
  if (!own.has('log-format')) own.set('log-format', findFlag('log-format')?.defaultText ?? '');
  if (own.get('snapshot-count') === '0') own.delete('snapshot-count');
  const outputs = own.get('log-outputs');
  // journald captures stderr.
  if (outputs !== undefined) own.set('log-outputs', outputs.replaceAll('systemd/journal', 'stderr'));
  return own;
}

/** Throws StartError for an unsupported flag. The message names the alternative. */
function rejectUnsupportedFlags(values: FlagTexts): void {
  for (const { name, handling, defaultText } of CURRENT_FLAGS) {
    const value = values.get(name) ?? '';
    const isSet = value !== '' && value !== defaultText && (defaultText !== 'false' || isTrue(value));
    if (typeof handling === 'object' && isSet) throw invalidOption(handling.reject);
  }
}

function ignoredFlagWarnings(values: FlagTexts): string[] {
  const ignored = [...values].filter(([name, value]) => {
    const flag = findFlag(name);
    if (flag?.handling !== 'warn' || value === '' || value === flag.defaultText) return false;
    return flag.kind !== 'boolean' || isTrue(value);
  });
  if (ignored.length === 0) return [];
  return [`these flags have no effect: ${ignored.map(([name]) => `--${name}`).join(', ')}`];
}

/** Returns the members of a new cluster. Throws StartError with etcd's text. */
function resolveInitialCluster(values: FlagTexts, name: string, own: string): readonly NamedMember[] {
  const advertised = splitUrls(own);
  const members = parseInitialCluster(values.get('initial-cluster') ?? '');
  if (members.size === 0) return [{ name, peerUrls: advertised }];
  const named = members.get(name);
  if (named === undefined) {
    throw invalidOption(`couldn't find local name "${name}" in the initial cluster configuration`);
  }
  const missing = named.filter(url => !normalizePeerUrls(advertised).includes(normalizePeerUrls([url]).join()));
  if (missing.length > 0) {
    throw invalidOption(
      `--initial-cluster has ${missing.map(url => `${name}=${url}`).join(',')} but missing from ` +
        `--initial-advertise-peer-urls=${advertised.join(',')}`,
    );
  }
  return [...members].map(([each, urls]) => ({ name: each, peerUrls: canonicalPeerUrls(urls) ?? urls }));
}

/** Parses `a=U1,b=U2,a=U3` into the peer URLs of each member. */
export function parseInitialCluster(text: string): Map<string, string[]> {
  const members = new Map<string, string[]>();
  for (const item of text.split(',').filter(part => part.trim() !== '')) {
    const [, name = item, url = ''] = /^([^=]*)=(.*)$/s.exec(item.trim()) ?? [];
    if (canonicalPeerUrls([url]) === undefined) {
      throw invalidOption(`error setting up initial cluster: URL scheme must be http, https, unix, or unixs: ${url}`);
    }
    members.set(name, [...(members.get(name) ?? []), url]);
  }
  return members;
}

function splitUrls(text: string): string[] {
  return text.split(',').flatMap(url => url.trim() || []);
}
