/** Describes clients, and the faults of proxies and rules, in words, for terminals and the console. This module is pure. */
import { escapeBytes } from '../base/escape.js';
import { readField } from '../base/json-bytes.js';
import { formatList, plural } from '../base/prose.js';
import { fromRequestJson } from '../base/trace-json.js';
import { formatKeys } from '../base/trace-record.js';
import type { HeldRequestInfo, ProxyState, RuleInfo, RuleState, Watcher } from './responses.js';

/** Above this number, a sentence counts the proxies or rules instead of naming them. */
const NAMED_MAX = 2;
const KEY_LENGTH_MAX = 120;

/** Returns a clause for each fault, such as `proxy worker-1 is cut` or `rule 1 fails Put with timeout`. */
export function describeClientFaults(proxies: readonly ProxyState[], rules: readonly RuleState[]): string[] {
  const faulty = proxies.filter(proxy => describeProxyFault(proxy) !== '');
  return [
    ...(faulty.length > NAMED_MAX
      ? [`${faulty.length} proxies are cut or delayed`]
      : faulty.map(proxy => `proxy ${proxy.name} is ${describeProxyFault(proxy)}`)),
    ...(rules.length > NAMED_MAX
      ? [`${rules.length} rules act on requests`]
      : rules.map(rule => `rule ${rule.id} ${describeRule(rule)}`)),
  ];
}

/** Returns `cut`, `delayed by 200 ms`, or nothing. */
export function describeProxyFault({ cut, delayMs }: ProxyState): string {
  return formatList([...(cut ? ['cut'] : []), ...(delayMs > 0 ? [`delayed by ${delayMs} ms`] : [])]);
}

/** Returns a predicate such as `fails Put on jobs/* through worker-1 with timeout after execution`. */
export function describeRule(rule: RuleState & Partial<RuleInfo>): string {
  const { methods, proxy, error, delayMs, hold, when } = rule;
  const verbs = [hold && 'holds', delayMs !== undefined && 'delays', error !== undefined && 'fails'];
  return [
    formatList(verbs.filter(verb => verb !== false)),
    methods.length === 0 ? 'requests' : formatList(methods),
    rule.matchesKeys && `on ${describeKeys(rule)}`,
    proxy !== undefined && `through ${proxy}`,
    delayMs !== undefined && `by ${delayMs} ms`,
    error !== undefined && `with ${error}`,
    when === 'after' && 'after execution',
  ]
    .filter(words => words !== false)
    .join(' ');
}

/** Returns how often a rule has fired, such as `0 of 1`, `3 times` or `0 of 1, skips 2`. */
export function describeFirings({ count, times, skip }: RuleState): string {
  const fired = times === null ? plural(count, 'time') : `${count} of ${times}`;
  return count === 0 && skip > 0 ? `${fired}, skips ${skip}` : fired;
}

/** Returns a held request as `Put jobs/1 through worker-1`. */
export function describeHeldRequest(request: HeldRequestInfo): string {
  const { kind, method, proxy, isRedacted } = request;
  const keys = isRedacted ? '(keys hidden)' : formatKeys(fromRequestJson(request));
  const words = [kind === 'event' ? 'Watch event' : method, keys, proxy === undefined ? '' : `through ${proxy}`];
  return words.filter(word => word !== '').join(' ');
}

/** Returns the name of a watcher's client, if it has one, and its proxy or else its address. */
export function describeWatcherClient({ client, clientName, proxy }: Watcher): string {
  return clientName === undefined ? (proxy ?? client) : `${clientName} ${proxy ?? client}`;
}

function describeKeys({ key, key64, prefix, prefix64 }: Partial<RuleInfo>): string {
  if ((key ?? key64 ?? prefix ?? prefix64) === undefined) return 'selected keys';
  const text = escapeBytes(readField(key ?? prefix, key64 ?? prefix64));
  const shown = text.length > KEY_LENGTH_MAX ? `${text.slice(0, KEY_LENGTH_MAX)}…` : text;
  return (key ?? key64) === undefined ? `${shown}*` : shown;
}
