/**
 * The options of a cluster with their defaults (etcd's, where etcd has the flag) and their checks.
 *
 * Every error is a StartError of one line that names the option and says what to do. Where etcd refuses the same thing,
 * the text is etcd's.
 */
import type { Http2Limits } from '../http2/limits.js';
import { type MemberSettings, memberDefaults } from '../transport/control.js';
import type { AuthSettings } from './auth/host-auth.js';
import { parseTokenOptions, type TokenOptions } from './auth/token-options.js';
import { edgeLimits } from './config/connection-limits.js';
import { parseDurationMs } from './config/duration.js';
import { type FoundingMember, namedFounders } from './config/initial-members.js';
import {
  checkedPort,
  type ListenAddress,
  parseClientUrl,
  parseMetricsUrl,
  refuseTwice,
  urlOf,
} from './config/listen-address.js';
import { nameOf } from './config/option-names.js';
import { type ClusterOptions, type ClusterTlsOptions, logFormats, logLevels, threadChoices } from './config/options.js';
import { checkClusterOptionTypes } from './config/validate.js';
import type { AccessRules } from './gateway/access.js';
import type { LogSettings } from './logger.js';
import { invalidOption } from './start-error.js';

/** What an endpoint serves over plain HTTP, for whom, and the limits for clients. */
export interface HttpSettings extends AccessRules {
  readonly enableGrpcGateway: boolean;
  readonly metrics: 'basic' | 'extensive';
  readonly limits: Partial<Http2Limits>;
}

export interface BackupSettings {
  readonly directory: string;
  readonly intervalMs: number;
  /** How many backups are kept. */
  readonly retention: number;
}

export interface ResolvedOptions {
  readonly members: number;
  readonly dataDir: string | undefined;
  readonly listen: readonly ListenAddress[];
  /** By member; empty without such addresses. */
  readonly listenMetrics: readonly ListenAddress[];
  /** By member. */
  readonly founders: readonly FoundingMember[];
  /** Undefined if no endpoint uses TLS. */
  readonly tls: ClusterTlsOptions | undefined;
  /** Whether the endpoints of added members use TLS: if any of the others does. */
  readonly secureAdded: boolean;
  readonly token: string;
  readonly log: LogSettings;
  readonly startAddedMembers: boolean;
  readonly settings: MemberSettings;
  readonly auth: AuthSettings;
  readonly http: HttpSettings;
  readonly backup: BackupSettings | undefined;
}

/** The client ports in etcd's own Procfile, continued for seven members. */
export const defaultClientPorts: readonly number[] = [2379, 22379, 32379, 42379, 52379, 62379, 12379];
/** The peer ports likewise. Nothing listens there; peer URLs only determine ids, as in etcd. */
const peerPorts: readonly number[] = [12380, 22380, 32380, 42380, 52380, 62380, 2380];

/** etcd's defaultLeaseCheckpointInterval. */
const leaseCheckpointIntervalMs = 5 * 60 * 1000;

export const membersMax = 7;

/** The peer URL of the member at `position`, for its id and for member lists. */
export function peerUrl(position: number): string {
  return `http://127.0.0.1:${peerPorts[position]}`;
}

/** A peer URL for a new member that no other member has. Nothing listens there. */
export function freePeerUrl(used: readonly string[]): string {
  for (let position = 0; position < membersMax; position++) {
    if (!used.includes(peerUrl(position))) return peerUrl(position);
  }
  let port = 12_381;
  while (used.includes(`http://127.0.0.1:${port}`)) port += 1;
  return `http://127.0.0.1:${port}`;
}

/** The name of the member at `position`: m1, m2, … */
export function memberName(position: number): string {
  return `m${position + 1}`;
}

/** Applies the defaults and checks the options. Throws StartError. */
export function resolveOptions(options: ClusterOptions): ResolvedOptions {
  checkClusterOptionTypes(options);
  checkChoice('logLevel', options.logLevel, logLevels);
  checkChoice('logFormat', options.logFormat, logFormats);
  const named = options.founders === undefined ? undefined : namedFounders(options.founders);
  const members = named?.length ?? options.members ?? options.listenClientUrls?.length ?? options.ports?.length ?? 3;
  if (!Number.isInteger(members) || members < 1 || members > membersMax) {
    throw invalidOption(`${nameOf('members')} must be a whole number from 1 to ${membersMax}, not ${members}; use 3`);
  }
  if (options.threads !== undefined && !threadChoices.includes(options.threads)) {
    throw invalidOption(`${nameOf('threads')} is ${threadChoices.join(' or ')}, not ${options.threads}`);
  }
  if (options.ephemeral === true && options.dataDir !== undefined) {
    throw invalidOption(`${nameOf('ephemeral')} and ${nameOf('dataDir')} exclude each other; drop one of them`);
  }
  const tls = tlsOptions(options);
  const listen = listenAddresses(options, members, tls !== undefined);
  const founders = named ?? numberedFounders(members, advertisedUrls(options, members));
  const further = founders.flatMap(founder => founder.further);
  refuseTwice([...listen, ...further], 'listenClientUrls');
  const open = [...listen, ...further].find(({ secure }) => secure);
  if (open !== undefined && tls === undefined) {
    throw invalidOption(
      `TLS key/cert (${nameOf('certFile')}, ${nameOf('keyFile')}) must be provided for client url ${urlOf(open)} with HTTPS scheme`,
    );
  }
  const advertised = founders.flatMap(({ advertise = [] }) => advertise.map(url => parseClientUrl(url)));
  const ownAddresses = [...listen, ...further, ...advertised];
  const tokens = parseTokenOptions(options.authToken ?? 'simple');
  return {
    members,
    dataDir: options.dataDir,
    listen,
    listenMetrics: metricsAddresses(options, members),
    founders,
    tls: open === undefined ? undefined : tls,
    secureAdded: open !== undefined,
    token: options.token ?? 'etcd-cluster',
    log: {
      level: options.logLevel ?? 'warn',
      format: options.logFormat,
      outputs: options.logOutputs ?? ['default'],
    },
    startAddedMembers: options.startAddedMembers ?? true,
    settings: memberSettings(options, tokens),
    auth: {
      tokens,
      bcryptCost: bcryptCostOf(options.bcryptCost),
      commonNames: tls?.clientCertAuth === true,
    },
    http: {
      cors: options.cors ?? [],
      hostWhitelist: options.hostWhitelist ?? ['*'],
      ownHosts: ownAddresses.map(({ host }) => host),
      enableGrpcGateway: options.enableGrpcGateway ?? true,
      metrics: metricsLevel(options.metrics ?? 'basic'),
      limits: edgeLimits(options, members, listen.length + further.length + (options.listenMetricsUrls?.length ?? 0)),
    },
    backup: backupSettings(options),
  };
}

/** The TLS options if there are certificates or kvorum is to make them; otherwise undefined. */
function tlsOptions({ tls }: ClusterOptions): ClusterTlsOptions | undefined {
  if (tls === undefined || tls === false) return undefined;
  const options = tls === true ? {} : tls;
  const isGiven = (options.certFile ?? '') !== '' || (options.keyFile ?? '') !== '';
  return isGiven || options.autoTls !== false ? options : undefined;
}

/** etcd's warnings about TLS options that have no effect because the endpoint's URL says http. */
export function unusedTlsWarnings(options: ClusterOptions, { listen }: ResolvedOptions): string[] {
  if (tlsOptions(options) === undefined || options.listenClientUrls === undefined) return [];
  const plain = listen.filter(({ secure }) => !secure).map(urlOf);
  return plain.map(
    url => `scheme is http or unix while key and cert files are present; ignoring key and cert files: ${url}`,
  );
}

/** The members m1, m2, …, which are used if none are given by name. */
function numberedFounders(members: number, advertised: readonly string[] | undefined): FoundingMember[] {
  return Array.from({ length: members }, (_, at) => {
    const advertise = advertised === undefined ? undefined : [advertised[at] as string];
    return { name: memberName(at), peerUrls: [peerUrl(at)], further: [], advertise };
  });
}

function advertisedUrls({ advertiseClientUrls: urls }: ClusterOptions, members: number): readonly string[] | undefined {
  if (urls !== undefined && urls.length !== members) {
    throw invalidOption(
      `${nameOf('advertiseClientUrls')} names ${urls.length} URLs for ${members} members; give one per member`,
    );
  }
  for (const url of urls ?? []) parseClientUrl(url, 'advertiseClientUrls');
  return urls?.map(url => url.trim());
}

/** Checks the cost for bcrypt at the start. etcd uses its default for an invalid cost, with a warning. */
function bcryptCostOf(cost = 10): number {
  if (Number.isInteger(cost) && cost >= 4 && cost <= 31) return cost;
  throw invalidOption(`${nameOf('bcryptCost')} must be a whole number from 4 to 31, not ${cost}; use 10`);
}

function backupSettings(options: ClusterOptions): BackupSettings | undefined {
  const { backupDir, backupIntervalMs = 3_600_000, backupRetention = 24 } = options;
  if (backupDir === undefined) {
    if (options.backupIntervalMs === undefined && options.backupRetention === undefined) return undefined;
    throw invalidOption(`${nameOf('backupIntervalMs')} and ${nameOf('backupRetention')} need a ${nameOf('backupDir')}`);
  }
  if (backupDir === '') throw invalidOption(`${nameOf('backupDir')} is empty; name a directory`);
  if (!Number.isSafeInteger(backupIntervalMs) || backupIntervalMs < 1_000) {
    throw invalidOption(
      `${nameOf('backupIntervalMs')} must be at least 1s, not ${backupIntervalMs}ms; an hour is usual`,
    );
  }
  if (!Number.isSafeInteger(backupRetention) || backupRetention < 1) {
    throw invalidOption(
      `${nameOf('backupRetention')} must be a whole number of files, at least 1, not ${backupRetention}`,
    );
  }
  return { directory: backupDir, intervalMs: backupIntervalMs, retention: backupRetention };
}

/** The given options that members get under the same name. */
function sameNamedSettings(options: ClusterOptions): Partial<MemberSettings> {
  const given = Object.entries(options).filter(([name, value]) => value !== undefined && name in memberDefaults);
  return Object.fromEntries(given);
}

function memberSettings(options: ClusterOptions, tokens: TokenOptions): MemberSettings {
  const settings: MemberSettings = {
    ...memberDefaults,
    ...sameNamedSettings(options),
    watchProgressNotifyIntervalMs:
      options.watchProgressNotifyIntervalMs || memberDefaults.watchProgressNotifyIntervalMs,
    leaseCheckpointIntervalMs: options.leaseCheckpoint === true ? leaseCheckpointIntervalMs : 0,
    autoCompaction: autoCompaction(options.autoCompactionMode ?? 'periodic', options.autoCompactionRetention ?? '0'),
    compactHashCheckIntervalMs: compactHashCheckInterval(options),
    authToken: tokens === undefined ? 'simple' : 'jwt',
    authTokenTtlSeconds: options.authTokenTtlSeconds || memberDefaults.authTokenTtlSeconds,
    durable: options.dataDir !== undefined && options.unsafeNoFsync !== true,
  };
  for (const [name, min] of [
    ['heartbeatIntervalMs', 1],
    ['electionTimeoutMs', 1],
    ['snapshotCount', 1],
    ['snapshotCatchUpEntries', 0],
    ['maxTxnOps', 1],
    ['maxLearners', 1],
    ['maxRequestBytes', 1],
    ['authTokenTtlSeconds', 1],
    ['corruptCheckIntervalMs', 0],
    ['watchProgressNotifyIntervalMs', 100],
  ] as const) {
    const value = settings[name];
    if (!Number.isSafeInteger(value) || value < min) {
      throw invalidOption(`${nameOf(name)} must be a whole number of at least ${min}, not ${value}`);
    }
  }
  if (!Number.isSafeInteger(settings.quotaBackendBytes)) {
    throw invalidOption(`${nameOf('quotaBackendBytes')} must be a whole number, not ${settings.quotaBackendBytes}`);
  }
  const { electionTimeoutMs, heartbeatIntervalMs } = settings;
  if (electionTimeoutMs < 5 * heartbeatIntervalMs) {
    throw invalidOption(
      `${nameOf('electionTimeoutMs')}[${electionTimeoutMs}ms] should be at least as 5 times as ` +
        `${nameOf('heartbeatIntervalMs')}[${heartbeatIntervalMs}ms]`,
    );
  }
  if (electionTimeoutMs > 50_000) {
    throw invalidOption(
      `${nameOf('electionTimeoutMs')}[${electionTimeoutMs}ms] is too long, and should be set less than 50000ms`,
    );
  }
  return settings;
}

/** 0 if the gate is closed. Throws StartError, as etcd does even then. */
function compactHashCheckInterval({ compactHashCheck = false, compactHashCheckIntervalMs = 60_000 }: ClusterOptions) {
  if (!Number.isSafeInteger(compactHashCheckIntervalMs) || compactHashCheckIntervalMs <= 0) {
    throw invalidOption(`${nameOf('compactHashCheckIntervalMs')} must be >0 (set to ${compactHashCheckIntervalMs}ms)`);
  }
  return compactHashCheck ? compactHashCheckIntervalMs : 0;
}

/** Combines the two flags. As in etcd, a plain number means hours in one mode and revisions in the other. */
function autoCompaction(mode: string, text: string): MemberSettings['autoCompaction'] {
  if (mode !== 'periodic' && mode !== 'revision') {
    throw invalidOption(`unknown ${nameOf('autoCompactionMode').replace('--', '')} "${mode}"`);
  }
  const number = /^\d+$/.test(text) ? Number(text) : undefined;
  const retention = mode === 'revision' ? number : number === undefined ? parseDurationMs(text) : number * 3_600_000;
  if (retention === undefined || !Number.isSafeInteger(Math.round(retention))) {
    const wanted = mode === 'revision' ? 'a number of revisions' : 'a number of hours or a duration like 30m';
    throw invalidOption(`${nameOf('autoCompactionRetention')} is ${wanted} in mode ${mode}, not ${text}`);
  }
  return { mode, retention };
}

function listenAddresses(options: ClusterOptions, members: number, secure: boolean): ListenAddress[] {
  const firsts = options.founders?.map(({ listenClientUrls: [first = ''] }) => first);
  const given = firsts ?? options.listenClientUrls;
  if (given !== undefined) {
    const urls = firsts === undefined && isForAll(given) ? new Array<string>(members).fill(given[0] as string) : given;
    if (urls.length !== members) {
      throw invalidOption(
        `${nameOf('listenClientUrls')} names ${urls.length} URLs for ${members} members; give one per member`,
      );
    }
    const addresses = urls.map(url => parseClientUrl(url));
    refuseTwice(addresses, 'listenClientUrls');
    return addresses;
  }
  const ports = options.ports ?? new Array<number>(members).fill(0);
  if (ports.length !== members) {
    throw invalidOption(`ports names ${ports.length} ports for ${members} members; give one per member`);
  }
  const { nextFreePorts: orNextFree = false } = options;
  const addresses = ports.map(port =>
    checkedPort({ host: '127.0.0.1', port, secure, orNextFree }, String(port), 'ports'),
  );
  refuseTwice(addresses, 'ports');
  return addresses;
}

/** Whether this is a single URL with port 0, of which each member can have its own. */
export function isForAll(urls: readonly string[]): boolean {
  return urls.length === 1 && /^https?:.*:0+\/?$/.test((urls[0] as string).trim());
}

/** Throws StartError. */
function metricsLevel(level: string): 'basic' | 'extensive' {
  if (level === 'basic' || level === 'extensive') return level;
  throw invalidOption(`${nameOf('metrics')} is basic or extensive, not ${level}`);
}

function metricsAddresses({ listenMetricsUrls: urls = [] }: ClusterOptions, members: number): ListenAddress[] {
  if (urls.length > 0 && urls.length !== members) {
    throw invalidOption(
      `${nameOf('listenMetricsUrls')} names ${urls.length} URLs for ${members} members; give one per member`,
    );
  }
  const addresses = urls.map(parseMetricsUrl);
  refuseTwice(addresses, 'listenMetricsUrls');
  return addresses;
}

/** The addresses for an added member's metrics: the former ones, or a free port. Empty without metrics URLs. */
export function addedMetricsAddresses({ listenMetrics }: ResolvedOptions, known?: string): ListenAddress[] {
  const [first] = listenMetrics;
  if (first === undefined) return [];
  const { path, ...tcp } = first;
  if (known === undefined) return [{ ...tcp, host: path === undefined ? first.host : '127.0.0.1', port: 0 }];
  return [parseClientUrl(known, 'listenMetricsUrls')];
}

function checkChoice(name: 'logLevel' | 'logFormat', value: string | undefined, choices: readonly string[]): void {
  if (value === undefined || value === null || choices.includes(value)) return;
  throw invalidOption(`${nameOf(name)} must be one of ${choices.join(', ')}, not ${value}`);
}
