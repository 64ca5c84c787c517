/**
 * etcd's configuration file, YAML with the names of the flags: read into the same values as a command line.
 *
 *     name: infra0
 *     client-transport-security:
 *       cert-file: server.crt
 *
 * As people write it: with tabs where YAML wants blanks, lists as lists or between commas, durations as `5s` or in
 * nanoseconds. etcd says nothing of a key that it does not know; here it is named with its line.
 */
import { readFileSync } from 'node:fs';
import { isAlias, isMap, isScalar, isSeq, LineCounter, type Node, parseDocument, type YAMLMap } from 'yaml';
import { nearest } from '../../base/nearest.js';
import { invalidOption, StartError } from '../../host/start-error.js';
import type { FlagValues } from '../flags.js';
import { faultOf, take } from './command-line.js';
import { currentFlags, findFlag } from './flags.js';

/** What stands before the keys of a section in the flags' names. */
const sections: Readonly<Record<string, string>> = {
  'client-transport-security': '',
  'peer-transport-security': 'peer-',
  'socket-options': 'socket-',
  'discovery-config': 'discovery-',
  'discovery-config.secure': 'discovery-',
  'discovery-config.auth': 'discovery-',
};

/** Keys whose flags are called otherwise. */
const renamed: Readonly<Record<string, string>> = {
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

/** Throws StartError, with the line where there is one. */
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

/** `name`: of the file, for messages. Throws StartError. */
export function parseConfig(text: string, name: string): ConfigFile {
  const lines = new LineCounter();
  const blanks = text.replace(/^[ \t]+/gm, indent => indent.replaceAll('\t', '  '));
  const document = parseDocument(blanks, { lineCounter: lines, prettyErrors: false, uniqueKeys: false });
  const [error] = document.errors;
  const placeOf = (offset = 0) => `${name}:${lines.linePos(offset).line}`;
  if (error !== undefined) throw invalidOption(`${placeOf(error.pos[0])}: ${error.message}`);
  const values: FlagValues = new Map();
  const warnings: string[] = [];
  const read = (map: YAMLMap, path: string, prefix: string): void => {
    for (const { key, value } of map.items) {
      const place = placeOf((key as Node).range?.[0]);
      const written = String(isScalar(key) ? key.value : key);
      const found = isAlias(value) ? value.resolve(document) : value;
      const section = path === '' ? written : `${path}.${written}`;
      const inner = sections[section];
      if (inner !== undefined) {
        if (isMap(found)) read(found, section, inner);
        continue;
      }
      const flagName = renamed[prefix + written] ?? prefix + written;
      const flag = findFlag(flagName);
      if (flag === undefined) {
        const like = nearest(flagName, [...currentFlags.map(each => each.name), ...Object.keys(sections)]);
        warnings.push(`${place}: unknown key "${written}"${like === undefined ? '' : `; did you mean ${like}?`}`);
        continue;
      }
      const given = isSeq(found) ? found.items.map(textOf).join(',') : textOf(found);
      if (given === '') continue;
      const isNanoseconds = flag.kind === 'duration' && /^\d+$/.test(given);
      const setting = isNanoseconds ? `${given}ns` : given;
      const fault = faultOf(flag, setting);
      if (fault !== undefined) throw invalidOption(`${place}: invalid value "${given}" for ${written}: ${fault}`);
      if (values.has(flag.name)) warnings.push(`${place}: "${written}" for the second time; the last one counts`);
      take(values, flagName, setting);
    }
  };
  if (isMap(document.contents)) read(document.contents, '', '');
  else if (textOf(document.contents) !== '') {
    throw invalidOption(`${placeOf()}: expected lines like "name: infra0"`);
  }
  return { values, warnings };
}

/** A value as it was written, without its quotes: 0700 is not 448. */
function textOf(node: unknown): string {
  if (!isScalar(node) || node.value === null) return '';
  return node.source ?? String(node.value);
}
