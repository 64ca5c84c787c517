/**
 * Decides whether a patch has the result that kubectl's would have. A strategic merge keeps the list items of other
 * writers, but removes nothing from a list and combines items with the same key. A merge patch replaces lists.
 */
import { isDeepStrictEqual } from 'node:util';
import { formatJson, isJsonObject } from './json.js';

/** The three versions of an object, or of one of its fields, from which kubectl computes an update. */
export interface Versions {
  readonly stored: unknown;
  /** The manifest that was applied last. */
  readonly original: unknown;
  readonly modified: unknown;
}

/** A strategic merge identifies a list item by the first of these fields that it has. */
const MERGE_KEYS = ['mountPath', 'devicePath', 'containerPort', 'port', 'ip', 'topologyKey', 'uid', 'name'];

/** Returns whether the manifest removes something from a list, or repeats a key in one. */
export function needsReplacement({ original, modified }: Omit<Versions, 'stored'>, isInList = false): boolean {
  const isListed = isInList || Array.isArray(modified);
  const before = listChildren(original);
  const after = listChildren(modified);
  if (isListed && [...before.keys()].some(key => !after.has(key))) return true;
  if (Array.isArray(modified) && [...after.keys()].some(key => /^\[\w+=.*\]\[1\]$/.test(key))) return true;
  return [...after].some(([key, value]) => needsReplacement({ original: before.get(key), modified: value }, isListed));
}

/** Returns the path of something in a list that neither manifest sets, and that `result` has not kept. */
export function findLostField(
  { stored, original, modified }: Versions,
  result: unknown,
  path = '',
): string | undefined {
  const before = listChildren(original);
  const after = listChildren(modified);
  const kept = listChildren(result);
  for (const [key, value] of listChildren(stored)) {
    const child = { stored: value, original: before.get(key), modified: after.get(key) };
    const lost = after.has(key)
      ? findLostField(child, kept.get(key), path + key)
      : !before.has(key) && (path + key).includes('[') && !isDeepStrictEqual(value, kept.get(key)) && path + key;
    if (lost) return lost;
  }
  return undefined;
}

/** Returns whether `stored` has every value of `wanted`. */
export function contains(stored: unknown, wanted: unknown): boolean {
  if (typeof wanted !== 'object') return stored === wanted;
  const children = listChildren(stored);
  return [...listChildren(wanted)].every(([key, value]) => contains(children.get(key), value));
}

/** Returns the fields or the items by their step in a path, such as `.spec` or `[name="a"]`. A repetition adds `[1]`. */
function listChildren(value: unknown): Map<string, unknown> {
  if (!Array.isArray(value)) {
    const fields = Object.entries(isJsonObject(value) ? value : {});
    return new Map(fields.flatMap(([key, field]) => ((field ?? null) === null ? [] : [[`.${key}`, field]])));
  }
  const counts = new Map<string, number>();
  return new Map(
    value.map(item => {
      const step = identify(item);
      const count = counts.get(step) ?? 0;
      counts.set(step, count + 1);
      return [step !== '' && count === 0 ? step : `${step}[${count}]`, item];
    }),
  );
}

/** Returns an empty string for an item that only its position identifies. */
function identify(item: unknown): string {
  if (!isJsonObject(item)) return `[${formatJson(item)}]`;
  const key = MERGE_KEYS.find(name => item[name] !== undefined);
  return key === undefined ? '' : `[${key}=${formatJson(item[key])}]`;
}
