/** The text form of a rule, for logs and messages. Pure. */
import { EMPTY_BYTES, utf8Encode } from '../../base/bytes.js';
import { formatRange } from '../../base/trace-record.js';
import type { ResolvedRuleOptions } from './types.js';

/** Formats the options that differ from their defaults, as in a call of `inject`. */
export function formatRule(options: ResolvedRuleOptions): string {
  const { method, key, prefix, proxy, error, delayMs, hold, when, skip, times } = options;
  const fields = {
    method: typeof method === 'object' ? `[${method.map(formatLiteral).join(', ')}]` : formatLiteral(method),
    key: formatLiteral(key),
    prefix: formatLiteral(prefix),
    proxy: formatLiteral(proxy),
    error: formatLiteral(error),
    delayMs,
    hold: hold || undefined,
    when: when === 'before' ? undefined : formatLiteral(when),
    skip: skip || undefined,
    times: times === 1 ? undefined : times,
  };
  const given = Object.entries(fields).filter(([, value]) => value !== undefined);
  return `{ ${given.map(([name, value]) => `${name}: ${value}`).join(', ')} }`;
}

/** Returns a key or name in quotes, escaped and shortened like the keys of a trace. */
export function formatLiteral(text: string | Uint8Array | undefined): string | undefined {
  if (text === undefined) return undefined;
  const key = typeof text === 'string' ? utf8Encode(text) : text;
  return `'${formatRange({ operation: 'get', key, rangeEnd: EMPTY_BYTES })}'`;
}
