/**
 * Parses etcd's command line like Go's flag package, with the same messages.
 *
 * `-flag` and `--flag` are equivalent, a boolean takes its value only after `=`, and the first argument that is not a
 * flag ends the flags. The flags that only `kvorum start` has are accepted too.
 */
import { parseDurationMs } from '../../host/config/duration.js';
import { invalidOption } from '../../host/start-error.js';
import { canonicalPeerUrls } from '../../wire/peer-urls.js';
import type { FlagValues } from '../args/cluster-options.js';
import { type EtcdFlag, findFlag, GATE_FLAGS } from '../args/etcd-flags.js';
import { describeFlag, KUBERNETES_FLAGS, START_FLAGS } from '../args/start-flags.js';

/** An invalid command line for which etcd prints its usage and exits with code 2. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

/** kvorum's own flags, which etcd does not have. Only `start` and `exec` run Kubernetes. */
export const KVORUM_ONLY_FLAGS: readonly EtcdFlag[] = START_FLAGS.filter(
  spec => findFlag(spec.flag) === undefined && !spec.flag.startsWith('help') && !KUBERNETES_FLAGS.includes(spec),
).map(spec => ({ name: spec.flag, kind: spec.kind, help: describeFlag(spec), defaultValue: '', handling: 'honor' }));

const HELP_FLAGS: readonly EtcdFlag[] = ['help', 'h'].map(name => ({
  name,
  kind: 'boolean',
  defaultValue: 'false',
  handling: 'honor',
  help: '',
}));

/** Reads the arguments; throws UsageError or StartError. */
export function readArguments(args: readonly string[]): FlagValues {
  const values: FlagValues = new Map();
  for (let at = 0; at < args.length; at++) {
    const argument = args[at] as string;
    if (argument === '--' && at + 1 === args.length) break;
    if (!argument.startsWith('-') || argument === '-' || argument === '--') {
      const [stray] = argument === '--' ? args.slice(at + 1) : [argument];
      throw invalidOption(`'${stray}' is not a valid flag`);
    }
    const match = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(argument);
    if (match === null) throw new UsageError(`bad flag syntax: ${argument}`);
    const [, name = '', inlineValue] = match;
    const flag = findAnyFlag(name);
    if (flag === undefined) throw new UsageError(`flag provided but not defined: -${name}`);
    let value = inlineValue;
    if (value === undefined && flag.kind === 'boolean') value = 'true';
    if (value === undefined) {
      at += 1;
      value = args[at];
      if (value === undefined) throw new UsageError(`flag needs an argument: -${name}`);
    }
    const problem = findValueError(flag, value);
    if (problem !== undefined && flag.kind === 'boolean') {
      throw new UsageError(`invalid boolean value "${value}" for -${name}: ${problem}`);
    }
    if (problem !== undefined) throw new UsageError(`invalid value "${value}" for flag -${name}: ${problem}`);
    setFlag(values, name, value);
  }
  return values;
}

/** Stores a value under the current name of its flag. */
export function setFlag(values: FlagValues, name: string, value: string): void {
  const gate = GATE_FLAGS[name];
  const flag = findAnyFlag(name);
  const text = flag?.kind === 'number' ? (parseGoInteger(value) ?? value) : value;
  if (gate === undefined) values.set(name === 'h' ? 'help' : (flag?.name ?? name), text);
  else values.set('feature-gates', [values.get('feature-gates'), `${gate}=${isTrue(value)}`].filter(Boolean).join(','));
}

/** Returns Go's error text if `value` is invalid for the flag, and otherwise undefined. */
export function findValueError({ kind, choices }: EtcdFlag, value: string): string | undefined {
  switch (kind) {
    case 'boolean':
      return isTrue(value) || /^(0|f|F|false|FALSE|False)$/.test(value) ? undefined : 'parse error';
    case 'number':
      return /^-?\d+(\.\d+)?$/.test(parseGoInteger(value) ?? value) ? undefined : 'parse error';
    case 'duration':
      return parseDurationMs(value) === undefined ? 'parse error' : undefined;
    case 'choice':
      return choices?.includes(value) === true ? undefined : 'invalid value';
    case 'urls':
      return value === '' ? undefined : findUrlsError(value);
    default:
      return undefined;
  }
}

export function isTrue(value: string | undefined): boolean {
  return value !== undefined && /^(1|t|T|true|TRUE|True)$/.test(value);
}

/** Returns a flag of etcd or of kvorum. */
export function findAnyFlag(name: string): EtcdFlag | undefined {
  return findFlag(name) ?? [...HELP_FLAGS, ...KVORUM_ONLY_FLAGS].find(flag => flag.name === name);
}

/** Converts an integer in Go's syntax, such as `10_000`, `0x10` or the octal `010`, to decimal. */
function parseGoInteger(text: string): string | undefined {
  const [, sign, digits] = /^([+-]?)(0x(?:_?[\da-f])+|0b(?:_?[01])+|0o?(?:_?[0-7])+|[1-9](?:_?\d)*)$/i.exec(text) ?? [];
  if (digits === undefined) return undefined;
  return `${sign === '-' ? '-' : ''}${BigInt(digits.replaceAll('_', '').replace(/^0(?=\d)/, '0o'))}`;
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
