/**
 * Parses etcd's configuration file, YAML whose keys are flag names, into the same values as a command line.
 *
 *     name: infra0
 *     client-transport-security:
 *       cert-file: server.crt
 *
 * Beyond what etcd accepts (yaml-mapping.ts), the parser takes tabs as indentation, any list as a sequence or
 * comma-separated, and durations as `5s`. etcd ignores an unknown key silently; kvorum warns about it with its line.
 */
import { isCollection, isMap, isScalar, isSeq } from 'yaml';
import { nearest } from '../../base/nearest.js';
import { invalidOption, StartError } from '../../base/start-error.js';
import { decodeText } from '../../base/text-encoding.js';
import { INVISIBLE, nameInvisible } from '../../key-file/format/invisible.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { CONFIG_FILE } from '../../runtime/input-limits.js';
import { CURRENT_FLAGS, type EtcdFlag, findFlag } from '../args/etcd-flags.js';
import type { FlagTexts } from '../args/parse.js';
import { findValueError, setFlag } from './command-line.js';
import { isNull, type YamlEntry, YamlFile } from './yaml-mapping.js';

/** The prefix that turns the keys of each section into flag names. */
const SECTION_PREFIXES = new Map([
  ['client-transport-security', ''],
  ['peer-transport-security', 'peer-'],
  ['socket-options', 'socket-'],
  ['discovery-config', 'discovery-'],
  ['discovery-config.secure', 'discovery-'],
  ['discovery-config.auth', 'discovery-'],
]);

/** Keys whose flags have a different name. */
const RENAMED_KEYS = new Map([
  ['allowed-hostname', 'client-cert-allowed-hostname'],
  ['crl-file', 'client-crl-file'],
  ['peer-allowed-hostname', 'peer-cert-allowed-hostname'],
  ['peer-allowed-cn', 'peer-cert-allowed-cn'],
  ['discovery-username', 'discovery-user'],
  ['discovery-server-name', 'discovery-srv-name'],
  ['experimental-snapshot-catch-up-entries', 'snapshot-catchup-entries'],
]);

/** The common names that etcd allows in client certificates. It has no flag, and kvorum no option, for them. */
const CLIENT_COMMON_NAMES = 'client-transport-security.allowed-cn';

/** Flags whose text is separated by commas. */
const LISTS_IN_TEXT = ['initial-cluster', 'feature-gates', 'auth-token'];

interface ConfigFile {
  readonly values: FlagTexts;
  readonly warnings: readonly string[];
}

/** Reads and parses the file. Throws StartError, with a line number if there is one. */
export function readConfigFile(path: string): ConfigFile {
  const bytes = readBoundedFile(
    path,
    CONFIG_FILE,
    ({ code, message }) =>
      new StartError(
        'KVORUM_FILE_ACCESS',
        `open ${path}: ${code === 'ENOENT' ? 'no such file or directory' : message}`,
      ),
  );
  return parseConfig(decodeText(bytes, path), path);
}

/** Parses the file's text. `name` is the file name for messages. Throws StartError. */
export function parseConfig(text: string, name: string): ConfigFile {
  const file = new YamlFile(text, name);
  const { warnings } = file;
  /** By the name that the file uses, because several names may feed one flag. */
  const settings = new Map<string, { readonly text: string; readonly isMerged: boolean }>();
  const read = (entries: readonly YamlEntry[], path: string, prefix: string): void => {
    for (const entry of entries) {
      const { key: written, value, location, isMerged } = entry;
      // Go's JSON decoder, to which etcd passes the document, ignores the case of keys.
      const key = written.toLowerCase();
      const section = path === '' ? key : `${path}.${key}`;
      const inner = SECTION_PREFIXES.get(section);
      if (inner !== undefined) {
        if (isMap(value)) read(file.entries(value, isMerged), section, inner);
        else if (!isNull(value)) throw invalidOption(`${location}: ${written} must be a section of indented keys`);
        continue;
      }
      if (section === CLIENT_COMMON_NAMES && !isEmpty(value)) {
        throw invalidOption(
          `${location}: ${written} cannot be enforced for clients; use allowed-hostname, or remove it`,
        );
      }
      const flagName = RENAMED_KEYS.get(prefix + key) ?? prefix + key;
      const flag = findFlag(flagName);
      if (flag === undefined) {
        warnings.push(`${location}: unknown key "${written}"${explainInvisible(written) ?? suggestKey(flagName)}`);
        continue;
      }
      if (!isMerged && settings.get(flagName)?.isMerged === false) {
        warnings.push(`${location}: "${written}" for the second time; the last one counts`);
      }
      settings.set(flagName, { text: toFlagValue(file, entry, flag), isMerged });
    }
  };
  read(file.root(), '', '');
  const values: FlagTexts = new Map();
  for (const [flagName, setting] of settings) if (setting.text !== '') setFlag(values, flagName, setting.text);
  return { values, warnings };
}

function isEmpty(value: YamlEntry['value']): boolean {
  return isNull(value) || (isSeq(value) && value.items.length === 0) || (isScalar(value) && value.value === '');
}

/** Returns the value as a command line would have it; empty for none. Throws StartError. */
function toFlagValue(file: YamlFile, { key, value, location }: YamlEntry, flag: EtcdFlag): string {
  const isList = flag.kind === 'list' || LISTS_IN_TEXT.includes(flag.name);
  const items = isList && isSeq(value) ? value.items.map(item => file.resolve(item)) : [value];
  if (items.some(isCollection)) {
    throw invalidOption(`${location}: ${key} must be ${isList ? 'a list of plain values' : 'a single value'}`);
  }
  const given = items.map(item => formatScalar(item, flag)).join(',');
  const text = flag.kind === 'duration' && /^\d+$/.test(given) ? `${given}ns` : given;
  const problem = text === '' ? undefined : findValueError(flag, text);
  if (problem !== undefined)
    throw invalidOption(`${location}: invalid value "${given}" for ${key}: ${problem}${explainInvisible(given) ?? ''}`);
  return text;
}

/** A flag that takes text gets the scalar as it was written, so that 007 does not become 7, nor `no` false. */
function formatScalar(node: unknown, { kind }: EtcdFlag): string {
  if (!isScalar(node) || node.value === null) return '';
  const { value, source = String(value) } = node;
  if (kind === 'boolean' && typeof value === 'boolean') return String(value);
  const isInteger = typeof value === 'bigint' || Number.isInteger(value);
  return (kind === 'integer' || kind === 'duration') && isInteger ? String(BigInt(value as number)) : source;
}

function explainInvisible(text: string): string | undefined {
  const [found] = INVISIBLE.exec(text) ?? [];
  return found && `; it contains ${nameInvisible(found)}`;
}

function suggestKey(flagName: string): string {
  const suggestion = nearest(flagName, [...CURRENT_FLAGS.map(({ name }) => name), ...SECTION_PREFIXES.keys()]);
  return suggestion === undefined ? '' : `; did you mean ${suggestion}?`;
}
