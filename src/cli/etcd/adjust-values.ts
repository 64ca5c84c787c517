/** Replaces the values that etcd accepts and kvorum's options do not by what they mean in etcd. */
import { parseDurationMs } from '../../base/duration.js';
import { OPTIONS } from '../../host/config/schema.js';
import { isUnavailableSuite } from '../../host/tls/cipher-suites.js';
import type { FlagTexts } from '../args/parse.js';

const LISTEN_FLAGS = ['listen-client-urls', 'listen-client-http-urls', 'listen-peer-urls', 'listen-metrics-urls'];

/** Returns the adjusted values, and a warning for each change that a user may not expect. */
export function adjustValues(given: FlagTexts): { values: FlagTexts; warnings: string[] } {
  const values = new Map(given);
  const warnings: string[] = [];
  const adjust = (flag: string, change: (text: string, warn: (reason: string) => void) => string): void => {
    const text = values.get(flag);
    if (text)
      values.set(
        flag,
        change(text, reason => warnings.push(`--${flag} ${reason}`)),
      );
  };
  // Of zap's levels, kvorum lacks the one between error and panic.
  adjust('log-level', text => text.toLowerCase().replace(/^dpanic$/, 'panic'));
  for (const flag of LISTEN_FLAGS) adjust(flag, removeRepeatedUrls);
  adjust('watch-progress-notify-interval', (text, warn) => {
    const { min } = OPTIONS.watchProgressNotifyIntervalMs;
    const intervalMs = parseDurationMs(text) ?? 0;
    if (intervalMs === 0 || intervalMs >= min) return text;
    warn(`is raised from ${text} to its minimum of ${min}ms`);
    return `${min}ms`;
  });
  adjust('auto-compaction-retention', (text, warn) => {
    const durationMs = /^\d+$/.test(text) ? undefined : parseDurationMs(text);
    if (durationMs === undefined || values.get('auto-compaction-mode') !== 'revision') return text;
    const revisions = Math.min(Math.round(durationMs * 1e6), Number.MAX_SAFE_INTEGER);
    warn(`${text} means ${revisions} revisions, its nanoseconds; for a time, use --auto-compaction-mode periodic`);
    return String(revisions);
  });
  adjust('cipher-suites', (text, warn) => {
    const suites = text.split(',').map(suite => suite.trim());
    const available = suites.filter(suite => !isUnavailableSuite(suite));
    // An empty list would mean the default suites, which the user has not allowed.
    if (available.length === suites.length || available.join('') === '') return text;
    warn(`lists suites that are too weak and no longer available: ${suites.filter(isUnavailableSuite).join(', ')}`);
    return available.join(',');
  });
  return { values, warnings };
}

/** Each URL with port 0 is another address. */
function removeRepeatedUrls(text: string): string {
  const urls = text.split(',').map(url => url.trim());
  return urls.filter((url, at) => urls.indexOf(url) === at || /^https?:.*:0+\/?$/.test(url)).join(',');
}
