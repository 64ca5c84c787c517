/**
 * Replaces the values that etcd accepts and kvorum's options do not by what they mean in etcd, or by the closest value.
 * Where etcd starts, kvorum-etcd may only refuse if it would lose data or weaken a requested protection.
 */
import { parseDurationMs } from '../../base/duration.js';
import { JWT_OPTION_NAMES, JWT_TTL_MIN_MS } from '../../host/auth/token-options.js';
import { parseClientUrl } from '../../host/config/listen-address.js';
import { OPTIONS } from '../../host/config/schema.js';
import { isUnavailableSuite } from '../../host/tls/cipher-suites.js';
import type { FlagTexts } from '../args/parse.js';

type Warn = (reason: string) => void;
/** Returns the text to use. An empty one selects the default. */
type Adjustment = (text: string, warn: Warn, given: FlagTexts) => string;

const HOUR_MS = 3_600_000;

const ADJUSTMENTS: Readonly<Record<string, Adjustment>> = {
  // Of zap's levels, kvorum lacks the one between error and panic.
  'log-level': text => text.toLowerCase().replace(/^dpanic$/, 'panic'),
  'feature-gates': text => text.trim().replaceAll(/\s*([,=])\s*/g, '$1'),
  'listen-client-urls': adjustListenUrls,
  'listen-client-http-urls': adjustListenUrls,
  'listen-peer-urls': adjustListenUrls,
  'listen-metrics-urls': adjustListenUrls,
  'advertise-client-urls': adjustAdvertisedUrls,
  'snapshot-count': capInteger,
  'snapshot-catchup-entries': capInteger,
  'quota-backend-bytes': capInteger,
  'max-request-bytes': capInteger,
  'auth-token-ttl': capInteger,
  'max-txn-ops': adjustLimit,
  'max-learners': adjustLimit,
  'grpc-keepalive-min-time': zeroIfNegative,
  'grpc-keepalive-interval': zeroIfNegative,
  'grpc-keepalive-timeout': zeroIfNegative,
  'corrupt-check-time': roundUpToMs,
  'compact-hash-check-time': roundUpToMs,
  'watch-progress-notify-interval': adjustProgressInterval,
  'auto-compaction-retention': adjustRetention,
  metrics: adjustMetrics,
  'cipher-suites': adjustCipherSuites,
  'bcrypt-cost': adjustBcryptCost,
  'auth-token': adjustJwtOptions,
  'peer-client-cert-file': dropUnusedHalf,
  'peer-client-key-file': dropUnusedHalf,
};

/** Returns the adjusted values, and a warning for each change that a user may not expect. */
export function adjustValues(given: FlagTexts): { values: FlagTexts; warnings: string[] } {
  const values = new Map(given);
  const warnings: string[] = [];
  for (const [flag, adjust] of Object.entries(ADJUSTMENTS)) {
    const text = given.get(flag);
    const warn: Warn = reason => warnings.push(`--${flag} ${reason}`);
    if (text) values.set(flag, adjust(text, warn, given));
  }
  return { values, warnings };
}

/** In Go, an empty port is port 0, the user of a URL has no effect, and `unix:name` is a relative path. */
function normalizeUrls(text: string): string[] {
  return text.split(',').map(url =>
    url
      .trim()
      .replace(/^https?:\/\/.*:$/i, start => `${start}0`)
      .replace(/^(https?:\/\/)[^/]*@/i, '$1')
      .replace(/^unixs?:(?!\/)/i, '$&//'),
  );
}

/** Removes repeated URLs. Each URL with port 0 is another address. */
function adjustListenUrls(text: string): string {
  const urls = normalizeUrls(text);
  return urls.filter((url, at) => urls.indexOf(url) === at || /^https?:.*:0+\/?$/.test(url)).join(',');
}

function adjustAdvertisedUrls(text: string, warn: Warn): string {
  const isUsable = (url: string): boolean => {
    try {
      parseClientUrl(url);
      return true;
    } catch {
      warn(`has the URL ${url}, which is not advertised, because no client could connect to it`);
      return false;
    }
  };
  return normalizeUrls(text).filter(isUsable).join(',');
}

/** Scripts pass the largest 64-bit integer to mean no limit. */
function capInteger(text: string): string {
  return Number(text) > Number.MAX_SAFE_INTEGER ? String(Number.MAX_SAFE_INTEGER) : text;
}

function adjustLimit(text: string, warn: Warn): string {
  if (text !== '0') return capInteger(text);
  warn('is raised from 0 to its minimum of 1');
  return '1';
}

function zeroIfNegative(text: string): string {
  return (parseDurationMs(text) ?? 0) < 0 ? '0s' : text;
}

function roundUpToMs(text: string): string {
  const durationMs = parseDurationMs(text) ?? 0;
  return durationMs > 0 ? `${Math.ceil(durationMs)}ms` : text;
}

function adjustProgressInterval(text: string, warn: Warn): string {
  const { min } = OPTIONS.watchProgressNotifyIntervalMs;
  const intervalMs = parseDurationMs(text) ?? 0;
  if (intervalMs === 0 || intervalMs >= min) return roundUpToMs(text);
  warn(`is raised from ${text} to its minimum of ${min}ms`);
  return `${min}ms`;
}

function adjustRetention(text: string, warn: Warn, given: FlagTexts): string {
  const isRevisions = given.get('auto-compaction-mode') === 'revision';
  if (/^\+?\d+$/.test(text)) {
    return String(Math.min(Number(text), Math.floor(Number.MAX_SAFE_INTEGER / (isRevisions ? 1 : HOUR_MS))));
  }
  const durationMs = parseDurationMs(text);
  if (durationMs === undefined) return text;
  if (durationMs < 0) {
    warn(`${text} is negative, so all history is retained`);
    return '0';
  }
  if (!isRevisions) return text;
  const revisions = Math.min(Math.round(durationMs * 1e6), Number.MAX_SAFE_INTEGER);
  warn(`${text} means ${revisions} revisions, its nanoseconds; for a time, use --auto-compaction-mode periodic`);
  return String(revisions);
}

function adjustMetrics(text: string, warn: Warn): string {
  if (OPTIONS.metrics.choices.some(choice => choice === text)) return text;
  warn(`${text} is unknown, and means basic; the other level is extensive`);
  return '';
}

function adjustCipherSuites(text: string, warn: Warn): string {
  const suites = text.split(',').map(suite => suite.trim());
  const available = suites.filter(suite => !isUnavailableSuite(suite));
  // An empty list would mean the default suites, which the user has not allowed.
  if (available.length === suites.length || available.join('') === '') return text;
  warn(`lists suites that are too weak and no longer available: ${suites.filter(isUnavailableSuite).join(', ')}`);
  return available.join(',');
}

function adjustBcryptCost(text: string, warn: Warn): string {
  const { min, max, default: fallback } = OPTIONS.bcryptCost;
  const cost = Number(text);
  // etcd rejects a negative cost too.
  if (cost < 0 || (cost >= min && cost <= max)) return text;
  warn(`${text} is not from ${min} to ${max}; using the default of ${fallback}`);
  return '';
}

function adjustJwtOptions(text: string, warn: Warn): string {
  if (!text.startsWith('jwt,')) return text;
  return text.replaceAll(/,([^,=]*)=([^,=]*)(?=,|$)/g, (option, name: string, value: string) => {
    if (!JWT_OPTION_NAMES.has(name)) {
      warn(`has the unknown JWT option ${name}, which has no effect`);
      return '';
    }
    const ttlMs = name === 'ttl' ? parseDurationMs(value) : undefined;
    if (ttlMs === undefined || ttlMs >= JWT_TTL_MIN_MS) return option;
    // A token's expiry is in whole seconds.
    warn(`has a ttl of ${value}, which is raised to its minimum of ${JWT_TTL_MIN_MS}ms`);
    return `,ttl=${JWT_TTL_MIN_MS}ms`;
  });
}

/** Without a certificate for the peer port, etcd does not check that both files are given. */
function dropUnusedHalf(text: string, warn: Warn, given: FlagTexts): string {
  if (given.get('peer-cert-file') || (given.get('peer-client-cert-file') && given.get('peer-client-key-file')))
    return text;
  warn('has no effect; set both --peer-client-cert-file and --peer-client-key-file');
  return '';
}
