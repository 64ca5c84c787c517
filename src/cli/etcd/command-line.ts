/**
 * etcd's command line and environment, read as Go's flag package reads them, with its messages.
 *
 * `-flag` and `--flag` are the same, a boolean takes its value only behind `=`, the first argument that is no flag ends
 * them. The flags of `kvorum start` that etcd does not have are taken too.
 */

import { parseDurationMs } from '../../host/config/duration.js';
import { invalidOption } from '../../host/start-error.js';
import { canonicalPeerUrls } from '../../wire/peer-urls.js';
import { settingIn } from '../arguments.js';
import { describeFlag, START_FLAGS, variableOf } from '../flag-table.js';
import type { FlagValues } from '../flags.js';
import { type EtcdFlag, findFlag, gateFlags } from './flags.js';

/** A command line that etcd answers with its usage and exit code 2. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

/** For a process that runs the members of others: what follows is where those meet. */
export const hostVerb = 'host-members';

/** kvorum's own flags, which etcd does not have. */
export const ownFlags: readonly EtcdFlag[] = START_FLAGS.filter(
  ({ flag }) => findFlag(flag) === undefined && !flag.startsWith('help'),
).map(spec => ({ name: spec.flag, kind: spec.kind, help: describeFlag(spec), initial: '', does: 'honour' }));

const aboutItself: readonly EtcdFlag[] = ['help', 'h'].map(name => ({
  name,
  kind: 'boolean',
  initial: 'false',
  does: 'honour',
  help: '',
}));

/** Images say in ETCD_VERSION what is in them, and a container beside a service `etcd` has its address in ETCD_PORT. */
const onlyFlags = ['version', 'port', 'help', 'h'];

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
    const [, name = '', behind] = match;
    const flag = anyFlag(name);
    if (flag === undefined) throw new UsageError(`flag provided but not defined: -${name}`);
    let value = behind;
    if (value === undefined && flag.kind === 'boolean') value = 'true';
    if (value === undefined) {
      at += 1;
      value = args[at];
      if (value === undefined) throw new UsageError(`flag needs an argument: -${name}`);
    }
    const fault = faultOf(flag, value);
    if (fault !== undefined && flag.kind === 'boolean') {
      throw new UsageError(`invalid boolean value "${value}" for -${name}: ${fault}`);
    }
    if (fault !== undefined) throw new UsageError(`invalid value "${value}" for flag -${name}: ${fault}`);
    take(values, name, value);
  }
  return values;
}

/**
 * Adds what ETCD_* variables say. Returns those that mean nothing. Throws StartError when one says something else than a
 * flag, or no value of its flag.
 */
export function addVariables(values: FlagValues, environment: NodeJS.ProcessEnv): string[] {
  const given = new Set(values.keys());
  const unknown: string[] = [];
  for (const variable of Object.keys(environment).filter(each => each.startsWith('ETCD_'))) {
    const value = settingIn(environment, variable);
    if (value === undefined) continue;
    const name = variable.slice('ETCD_'.length).toLowerCase().replaceAll('_', '-');
    const flag = onlyFlags.includes(name) || variableOf(name) !== variable ? undefined : anyFlag(name);
    if (flag === undefined) {
      unknown.push(variable);
      continue;
    }
    if (given.has(flag.name)) {
      throw invalidOption(
        `conflicting environment variable "${variable}" is shadowed by corresponding command-line flag "--${name}" ` +
          '(either unset environment variable or disable flag)',
      );
    }
    const fault = faultOf(flag, value);
    if (fault !== undefined) throw invalidOption(`invalid value "${value}" for ${variable}: ${fault}`);
    take(values, name, value);
  }
  return unknown;
}

/** Puts a value under the flag's name of today. */
export function take(values: FlagValues, name: string, value: string): void {
  const gate = gateFlags[name];
  if (gate === undefined) values.set(name === 'h' ? 'help' : (anyFlag(name)?.name ?? name), value);
  else values.set('feature-gates', [values.get('feature-gates'), `${gate}=${isTrue(value)}`].filter(Boolean).join(','));
}

/** Why a value cannot be that of a flag, in Go's words; undefined: it can. */
export function faultOf({ kind, choices }: EtcdFlag, value: string): string | undefined {
  switch (kind) {
    case 'boolean':
      return isTrue(value) || /^(0|f|F|false|FALSE|False)$/.test(value) ? undefined : 'parse error';
    case 'number':
      return /^-?\d+(\.\d+)?$/.test(value) ? undefined : 'parse error';
    case 'duration':
      return parseDurationMs(value) === undefined ? 'parse error' : undefined;
    case 'choice':
      return choices?.includes(value) === true ? undefined : 'invalid value';
    case 'urls':
      return value === '' ? undefined : urlsFault(value);
    default:
      return undefined;
  }
}

export function isTrue(value: string | undefined): boolean {
  return value !== undefined && /^(1|t|T|true|TRUE|True)$/.test(value);
}

function anyFlag(name: string): EtcdFlag | undefined {
  return findFlag(name) ?? [...aboutItself, ...ownFlags].find(flag => flag.name === name);
}

function urlsFault(value: string): string | undefined {
  for (const url of value.split(',').map(each => each.trim())) {
    if (!/^(http|unix)s?:/i.test(url)) return `URL scheme must be http, https, unix, or unixs: ${url}`;
    const isTcp = /^http/i.test(url);
    if (isTcp && !/^https?:\/\/[^/]*:\d*\/?$/i.test(url))
      return `URL address does not have the form "host:port": ${url}`;
    if (canonicalPeerUrls([url.replace(/\/$/, '')]) === undefined) return `not a URL: ${url}`;
  }
  return undefined;
}
