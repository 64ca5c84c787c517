/**
 * Parses etcd's configuration file, YAML whose keys are flag names, into the same values as a command line.
 *
 *     name: infra0
 *     client-transport-security:
 *       cert-file: server.crt
 *
 * The parser is lenient: it accepts tabs as indentation, lists as sequences or comma-separated, and durations as `5s`
 * or in nanoseconds. etcd ignores an unknown key silently; kvorum warns about it with its line number.
 */
import { readFileSync } from 'node:fs';
import { isAlias, isMap, isScalar, isSeq, LineCounter, type Node, parseDocument, type YAMLMap } from 'yaml';
import { nearest } from '../../base/nearest.js';
import { invalidOption, StartError } from '../../host/start-error.js';
import type { FlagValues } from '../flags.js';
import { findValueError, setFlag } from './command-line.js';
import { CURRENT_FLAGS, findFlag } from './flags.js';

/** The prefix that turns the keys of each section into flag names. */
const SECTION_PREFIXES: Readonly<Record<string, string>> = {
  'client-transport-security': '',
  'peer-transport-security': 'peer-',
  'socket-options': 'socket-',
  'discovery-config': 'discovery-',
  'discovery-config.secure': 'discovery-',
  'discovery-config.auth': 'discovery-',
};

/** Keys whose flags have a different name. */
const RENAMED_KEYS: Readonly<Record<string, string>> = {
  'allowed-hostname': 'client-cert-allowed-hostname',
  'crl-file': 'client-crl-file',
  'peer-allowed-hostname': 'peer-cert-allowed-hostname',
  'peer-allowed-cn': 'peer-cert-allowed-cn',
  'discovery-username': 'discovery-user',
  'discovery-server-name': 'discovery-srv-name',
  'experimental-snapshot-catch-up-entries': 'snapshot-catchup-entries',
};

export interface ConfigFile {
  readonly values: FlagValues;
  readonly warnings: readonly string[];
}

/** Reads and parses the file. Throws StartError, with a line number if there is one. */
export function readConfigFile(path: string): ConfigFile {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT';
    throw new StartError(
      'KVORUM_FILE_ACCESS',
      `open ${path}: ${isMissing ? 'no such file or directory' : (error as Error).message}`,
    );
  }
  return parseConfig(text, path);
}

/** Parses the file's text. `name` is the file name for messages. Throws StartError. */
export function parseConfig(text: string, name: string): ConfigFile {
  const lines = new LineCounter();
  const normalized = text.replace(/^[ \t]+/gm, indent => indent.replaceAll('\t', '  '));
  const document = parseDocument(normalized, { lineCounter: lines, prettyErrors: false, uniqueKeys: false });
  const [error] = document.errors;
  const locate = (offset = 0) => `${name}:${lines.linePos(offset).line}`;
  if (error !== undefined) throw invalidOption(`${locate(error.pos[0])}: ${error.message}`);
  const values: FlagValues = new Map();
  const warnings: string[] = [];
  const read = (map: YAMLMap, path: string, prefix: string): void => {
    for (const { key, value } of map.items) {
      const location = locate((key as Node).range?.[0]);
      const written = String(isScalar(key) ? key.value : key);
      const found = isAlias(value) ? value.resolve(document) : value;
      const section = path === '' ? written : `${path}.${written}`;
      const inner = SECTION_PREFIXES[section];
      if (inner !== undefined) {
        if (isMap(found)) read(found, section, inner);
        continue;
      }
      const flagName = RENAMED_KEYS[prefix + written] ?? prefix + written;
      const flag = findFlag(flagName);
      if (flag === undefined) {
        const suggestion = nearest(flagName, [
          ...CURRENT_FLAGS.map(each => each.name),
          ...Object.keys(SECTION_PREFIXES),
        ]);
        warnings.push(
          `${location}: unknown key "${written}"${suggestion === undefined ? '' : `; did you mean ${suggestion}?`}`,
        );
        continue;
      }
      const given = isSeq(found) ? found.items.map(scalarText).join(',') : scalarText(found);
      if (given === '') continue;
      const isNanoseconds = flag.kind === 'duration' && /^\d+$/.test(given);
      const setting = isNanoseconds ? `${given}ns` : given;
      const problem = findValueError(flag, setting);
      if (problem !== undefined)
        throw invalidOption(`${location}: invalid value "${given}" for ${written}: ${problem}`);
      if (values.has(flag.name)) warnings.push(`${location}: "${written}" for the second time; the last one counts`);
      setFlag(values, flagName, setting);
    }
  };
  if (isMap(document.contents)) read(document.contents, '', '');
  else if (scalarText(document.contents) !== '') {
    throw invalidOption(`${locate()}: expected lines like "name: infra0"`);
  }
  return { values, warnings };
}

/** Returns a scalar as it was written, without quotes, so that 0700 does not become 448. */
function scalarText(node: unknown): string {
  if (!isScalar(node) || node.value === null) return '';
  return node.source ?? String(node.value);
}
