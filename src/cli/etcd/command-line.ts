/**
 * Parses etcd's command line like Go's flag package, with the same messages.
 *
 * `-flag` and `--flag` are equivalent, a boolean takes its value only after `=`, and the first argument that is not a
 * flag ends the flags. The flags that only `kvorum start` has are accepted too.
 */
import { quote } from '../../base/escape.js';
import { invalidOption } from '../../base/start-error.js';
import { canonicalPeerUrls } from '../../wire/peer-urls.js';
import { type EtcdFlag, findFlag, GATE_FLAGS, listFlagNames } from '../args/etcd-flags.js';
import { describeFlag } from '../args/flag.js';
import type { FlagTexts } from '../args/parse.js';
import { KUBERNETES_FLAGS, START_FLAGS } from '../args/start-flags.js';
import { type Dialect, tokenize } from '../args/tokens.js';
import { isTrue, parseInteger, parseValue } from '../args/values.js';

/** An invalid command line for which etcd prints its usage and exits with code 2. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

/** kvorum's own flags, which etcd does not have. Only `start` and `exec` run Kubernetes. */
export const KVORUM_ONLY_FLAGS: readonly EtcdFlag[] = Object.entries(START_FLAGS)
  .filter(([name]) => findFlag(name) === undefined && !name.startsWith('help') && !(name in KUBERNETES_FLAGS))
  .map(([name, flag]) => ({ name, kind: flag.kind, help: describeFlag(flag), defaultText: '', handling: 'honor' }));

const OWN_FLAGS: readonly EtcdFlag[] = [
  { name: 'help', short: 'h', kind: 'boolean', defaultText: 'false', handling: 'honor' },
  ...KVORUM_ONLY_FLAGS,
];

const ETCD_DIALECT: Dialect = {
  hasSingleDashNames: true,
  unknownFlag(written) {
    const name = written.replace(/^--?/, '');
    return new UsageError(
      /^[-=]/.test(name) ? `bad flag syntax: ${written}` : `flag provided but not defined: -${name}`,
    );
  },
  missingValue: name => new UsageError(`flag needs an argument: -${name}`),
  invalidValue(name, flag, text) {
    const subject = flag.kind === 'boolean' ? `boolean value "${text}" for` : `value "${text}" for flag`;
    return new UsageError(`invalid ${subject} -${name}: ${findValueError(flag as EtcdFlag, text)}`);
  },
};

/** Reads the arguments; throws UsageError or StartError. */
export function readArguments(args: readonly string[]): FlagTexts {
  const names = [...listFlagNames(), ...OWN_FLAGS.map(({ name }) => name)];
  const flags = Object.fromEntries(names.map(name => [name, findAnyFlag(name) as EtcdFlag]));
  const values: FlagTexts = new Map();
  for (const token of tokenize(args, flags, ETCD_DIALECT)) {
    if (token.type === 'word') throw invalidOption(`${quote(Buffer.from(token.text))} is not a valid flag`);
    if (token.type !== 'flag') continue;
    const { name, flag, text } = token;
    if (findValueError(flag as EtcdFlag, text) !== undefined) throw ETCD_DIALECT.invalidValue(name, flag, text);
    setFlag(values, name, text);
  }
  return values;
}

/** Stores a value under the current name of its flag. */
export function setFlag(values: FlagTexts, name: string, value: string): void {
  const gate = GATE_FLAGS[name];
  const flag = findAnyFlag(name);
  const text = flag?.kind === 'integer' ? String(parseInteger(value) ?? value) : value;
  if (gate === undefined) values.set(flag?.name ?? name, text);
  else values.set('feature-gates', [values.get('feature-gates'), `${gate}=${isTrue(value)}`].filter(Boolean).join(','));
}

/** Returns Go's error text if `value` is invalid for the flag, and otherwise undefined. */
export function findValueError(flag: EtcdFlag, value: string): string | undefined {
  if (parseValue(flag, value) === undefined) return flag.choices === undefined ? 'parse error' : 'invalid value';
  return flag.hasUrls && value !== '' ? findUrlsError(value) : undefined;
}

/** Returns a flag of etcd or of kvorum. */
export function findAnyFlag(name: string): EtcdFlag | undefined {
  return findFlag(name) ?? OWN_FLAGS.find(flag => flag.name === name);
}

function findUrlsError(value: string): string | undefined {
  for (const url of value.split(',').map(each => each.trim())) {
    if (!/^(http|unix)s?:/i.test(url)) return `URL scheme must be http, https, unix, or unixs: ${url}`;
    const isTcp = /^http/i.test(url);
    if (isTcp && !/^https?:\/\/[^/]*:\d*\/?$/i.test(url))
      return `URL address does not have the form "host:port": ${url}`;
    if (canonicalPeerUrls([url.replace(/\/$/, '')]) === undefined) return `not a URL: ${url}`;
  }
  return undefined;
}
