/** The texts of an import. Keys and values in them are escaped, whatever the output is. */
import { quoteKey } from '../../base/escape.js';
import type { ImportPlan, ImportResult, KeyChange } from '../../key-file/index.js';
import { escapeBytes } from '../terminal/escape.js';

const LISTED_KEYS_MAX = 5;
const LINES_PER_PART = 1_000;

/** Returns `1 key` or `2 leased keys`. */
export function countKeys(count: number, adjective = ''): string {
  return `${count} ${adjective && `${adjective} `}${count === 1 ? 'key' : 'keys'}`;
}

/** Quotes the first few keys. */
export function listKeys(keys: readonly Uint8Array[]): string {
  const rest = keys.length > LISTED_KEYS_MAX ? ` and ${keys.length - LISTED_KEYS_MAX} more` : '';
  return keys.slice(0, LISTED_KEYS_MAX).map(quoteKey).join(', ') + rest;
}

/** Yields a line for each change, and a summary. It does so in parts, because the whole may not fit in memory. */
export function* formatPlan({ changes, unchanged }: ImportPlan): Generator<string, void> {
  for (let at = 0; at < changes.length; at += LINES_PER_PART) {
    yield changes
      .slice(at, at + LINES_PER_PART)
      .map(formatChange)
      .join('');
  }
  const count = (kind: KeyChange['kind']): number => changes.filter(change => change.kind === kind).length;
  const summary = `${count('create')} to create, ${count('update')} to update, ${count('delete')} to delete`;
  yield `dry run: ${summary}, ${unchanged} unchanged\n`;
}

export function formatResult({ created, updated, deleted }: ImportResult, unchanged: number): string {
  return `${created} created, ${updated} updated, ${deleted} deleted, ${unchanged} unchanged\n`;
}

function formatChange({ kind, key, value, previousStart }: KeyChange): string {
  if (kind === 'delete') return `- ${escapeBytes(key)}\n`;
  if (previousStart === undefined) return `+ ${escapeBytes(key)}: ${quoteKey(value)}\n`;
  return `~ ${escapeBytes(key)}: ${quoteKey(previousStart)} -> ${quoteKey(value)}\n`;
}
