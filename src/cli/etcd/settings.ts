/**
 * What etcd's flags ask for, as options of a cluster with one member. Where etcd refuses something, the text is etcd's.
 */

import type { ClusterOptions } from '../../host/config/options.js';
import { OPTIONS } from '../../host/config/schema.js';
import { peekDescription } from '../../host/data/description.js';
import { checkEtcdFiles, hasDefaultMembership, pendingEtcdRestore } from '../../host/data/etcd-files.js';
import type { EtcdIdentity } from '../../host/data/etcd-wal.js';
import { defaultClientPorts } from '../../host/resolve-options.js';
import { invalidOption } from '../../host/start-error.js';
import { canonicalPeerUrls } from '../../wire/peer-urls.js';
import { findStartFlag } from '../flag-table.js';
import { clusterOptions, type FlagValues } from '../flags.js';
import { isTrue } from './command-line.js';
import { currentFlags, findFlag } from './flags.js';

export interface Settings {
  readonly options: ClusterOptions;
  /** To be logged when the member starts. */
  readonly warnings: readonly string[];
  /** All founding members, of which this process runs one: the others have processes of their own. */
  readonly company?: readonly NamedMember[];
  /** The cluster that etcd's restore has written to the data directory, which must be imported before the start. */
  readonly restored?: EtcdIdentity;
}

interface NamedMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** Throws StartError. */
export function settingsOf(values: FlagValues): Settings {
  const of = (flag: string) => values.get(flag) || findFlag(flag)?.initial || '';
  refuseFlags(values);
  if (of('logger') !== 'zap') throw invalidOption(`unknown logger option "${of('logger')}"`);
  const warnings = ignoredFlags(values);
  const name = of('name');
  const own = kvorumValues(values);
  if (!isTrue(own.get('ephemeral')) || own.has('data-dir')) own.set('data-dir', own.get('data-dir') || `${name}.etcd`);
  const dataDir = own.get('data-dir');
  const known = dataDir === undefined ? undefined : peekDescription(dataDir);
  const restored = dataDir === undefined ? undefined : restoreIn(dataDir, values);
  if (dataDir !== undefined && restored === undefined) checkEtcdFiles(dataDir, 1);
  const isAlone = known?.standsFor !== undefined || known?.members.length === 1;
  if (!own.has('members')) own.set('members', String(known === undefined || isAlone ? 1 : known.members.length));
  const options = clusterOptions(own, defaultClientPorts);
  const token = known?.token ?? options.token ?? OPTIONS.token.default;
  const common = { warnings, ...(restored && { restored }) };
  if (options.members !== 1) return { options: { ...options, token }, ...common };
  const { members, ports, nextFreePorts, listenClientUrls, advertiseClientUrls, listenMetricsUrls, ...others } =
    options;
  const company = (known ?? restored)?.members ?? initialMemberCount(values, name, of('initial-advertise-peer-urls'));
  const ownName = known?.standsFor ?? restored?.members.find(({ id }) => id === restored.memberId)?.name ?? name;
  const self = company.find(member => member.name === ownName) ?? (company[0] as NamedMember);
  // Who listens elsewhere by a configuration file need not say that clients go there.
  const advertise = urlsOf(of(values.has('advertise-client-urls') ? 'advertise-client-urls' : 'listen-client-urls'));
  const founder = {
    ...{ name: self.name, peerUrls: self.peerUrls, ...(listenMetricsUrls && { listenMetricsUrls }) },
    ...clientUrls(own.get('port'), urlsOf(of('listen-client-urls')), advertise),
  };
  founder.listenClientUrls.push(...urlsOf(of('listen-client-http-urls')));
  const single = { options: { ...others, token, founders: [founder] }, ...common };
  return company.length === 1 ? single : { ...single, company };
}

/** Returns the cluster of a restore that awaits its import. As in etcd, `--name` names a member that has no name yet. */
function restoreIn(dataDir: string, values: FlagValues): EtcdIdentity | undefined {
  const restored = pendingEtcdRestore(dataDir, values.get('wal-dir') || undefined);
  if (restored === undefined || !hasDefaultMembership(restored)) return restored;
  const members = restored.members.map(member => ({ ...member, name: values.get('name') || member.name }));
  return { ...restored, members };
}

function clientUrls(port: string | undefined, listen: string[], advertise: string[]) {
  if (port !== undefined) return { listenClientUrls: [`http://127.0.0.1:${port}`] };
  // A port that is still to be found is told as the one that it will be.
  const isOpen = advertise.every(url => /:0+\/?$/.test(url) && listen.includes(url));
  return isOpen ? { listenClientUrls: listen } : { listenClientUrls: listen, advertiseClientUrls: advertise };
}

/** The flags that `kvorum start` has, with etcd's defaults and without those that say the default. */
function kvorumValues(values: FlagValues): FlagValues {
  const own: FlagValues = new Map([...values].filter(([name, value]) => findStartFlag(name) && value !== ''));
  for (const name of ['cors', 'log-format']) {
    if (!own.has(name)) own.set(name, findFlag(name)?.initial ?? '');
  }
  if (own.get('snapshot-count') === '0') own.delete('snapshot-count');
  const outputs = own.get('log-outputs');
  // What goes to stderr is what journald keeps.
  if (outputs !== undefined) own.set('log-outputs', outputs.replaceAll('systemd/journal', 'stderr'));
  return own;
}

/** Throws StartError for a flag that asks for what is to be had in another way. */
function refuseFlags(values: FlagValues): void {
  for (const { name, does, initial } of currentFlags) {
    const value = values.get(name) ?? '';
    const isAsked = value !== '' && value !== initial && (initial !== 'false' || isTrue(value));
    if (typeof does === 'object' && isAsked) throw invalidOption(does.refuse);
  }
}

function ignoredFlags(values: FlagValues): string[] {
  const ignored = [...values].filter(([name, value]) => {
    const flag = findFlag(name);
    if (flag?.does !== 'warn' || value === '' || value === flag.initial) return false;
    return flag.kind !== 'boolean' || isTrue(value);
  });
  if (ignored.length === 0) return [];
  return [`these flags have no effect: ${ignored.map(([name]) => `--${name}`).join(', ')}`];
}

/** The members of a new cluster. Throws StartError, in etcd's words. */
function initialMemberCount(values: FlagValues, name: string, own: string): readonly NamedMember[] {
  const advertised = urlsOf(own);
  const members = initialCluster(values.get('initial-cluster') ?? '');
  if (values.get('initial-cluster-state') === 'existing') {
    throw invalidOption(
      "--initial-cluster-state existing: members join with 'kvorum member add', not from another process",
    );
  }
  if (members.size === 0) return [{ name, peerUrls: advertised }];
  const named = members.get(name);
  if (named === undefined) {
    throw invalidOption(`couldn't find local name "${name}" in the initial cluster configuration`);
  }
  const missing = named.filter(url => !sameUrls(advertised).includes(sameUrls([url])[0]));
  if (missing.length > 0) {
    throw invalidOption(
      `--initial-cluster has ${missing.map(url => `${name}=${url}`).join(',')} but missing from ` +
        `--initial-advertise-peer-urls=${advertised.join(',')}`,
    );
  }
  return [...members].map(([each, urls]) => ({ name: each, peerUrls: canonicalPeerUrls(urls) ?? urls }));
}

/** `a=U1,b=U2,a=U3`: URLs by name. */
export function initialCluster(text: string): Map<string, string[]> {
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

/** URLs in one form, to be compared: etcd looks names up, and `localhost` is the one that people mix with its address. */
function sameUrls(urls: readonly string[]) {
  return urls.map(url => canonicalPeerUrls([url])?.[0]?.replace('//localhost:', '//127.0.0.1:'));
}

function urlsOf(text: string): string[] {
  return text.split(',').flatMap(url => url.trim() || []);
}
