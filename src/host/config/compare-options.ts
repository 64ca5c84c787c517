/** Compares the options of two calls of `startCluster` by their values. It runs in every call with `reuse`. */
import { resolvePaths } from '../../runtime/base-directory.js';
import { attempt } from '../../runtime/file-errors.js';
import { isRecord } from '../../runtime/value-rules.js';
import type { ClusterOptions } from './options.js';
import { OPTIONS, type OptionSpecs } from './schema.js';

/** The JSON of each option that does not have its default. Later changes of the caller's objects do not affect it. */
export type OptionValues = ReadonlyMap<string, string>;

const SPECS: OptionSpecs = OPTIONS;

/** Returns the values of all options except the directory and the application's objects. */
export function readOptionValues(options: ClusterOptions, base: string | undefined): OptionValues {
  const { dataDir: _dataDir, logger: _logger, metricsRegistry: _registry, ...compared } = options;
  const values = new Map<string, string>();
  for (const [name, value] of Object.entries(
    resolvePaths(base, compared, ['fromSnapshot', 'initialKeys', 'backupDir']),
  )) {
    if (value == null || (value === 0 && SPECS[name]?.zeroMeansDefault)) continue;
    // A start rejects an object without a JSON form, if it needs that object.
    const text = attempt(() => JSON.stringify(value, sortProperties)) ?? '';
    // With a logger, the default level is that logger's.
    if (name === 'logLevel' || text !== JSON.stringify(SPECS[name]?.default)) values.set(name, text);
  }
  return values;
}

/** Returns the names of the options whose values differ. */
export function listChangedOptions(before: OptionValues, now: OptionValues): string[] {
  return [...new Set([...before.keys(), ...now.keys()])].filter(name => before.get(name) !== now.get(name));
}

function sortProperties(_name: string, value: unknown): unknown {
  if (!isRecord(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([left], [right]) => (left < right ? -1 : 1)));
}
