/**
 * Reads the ETCD_* variables. Those of etcd's flags follow etcd's rules. The others may belong to some script that
 * happens to use the prefix, so a value that is invalid for kvorum is ignored. A valid one is logged, and is never
 * dropped: a start without it could create an empty cluster in place of a copy, or run without its backups.
 */

import { invalidOption, StartError } from '../../base/start-error.js';
import { resolveOptions } from '../../host/resolve-options.js';
import { type EtcdFlag, isEtcd2Flag, isFlagOfEtcd } from '../args/etcd-flags.js';
import { variableOf } from '../args/flag.js';
import type { FlagTexts } from '../args/parse.js';
import { readVariable } from '../args/parse.js';
import { findAnyFlag, findValueError, setFlag } from './command-line.js';
import { resolveSettings, type Settings } from './settings.js';

/**
 * Container images set ETCD_VERSION, and platforms set ETCD_PORT to the address of a linked service named `etcd`.
 * The lab can break the cluster, so an inherited environment must not enable it.
 */
const FLAGS_WITHOUT_VARIABLE = ['version', 'port', 'help', 'lab', 'no-lab'];

/** A variable that sets a flag. */
interface Assignment {
  readonly variable: string;
  /** The flag's name as the variable spells it. */
  readonly name: string;
  readonly flag: EtcdFlag;
  readonly value: string;
}

/** Returns the settings for the flags in `given` and the variables in `environment`. Throws StartError. */
export function resolveWithVariables(given: FlagTexts, environment: NodeJS.ProcessEnv): Settings {
  const values = new Map(given);
  const unknown: string[] = [];
  const foreign: Assignment[] = [];
  for (const variable of Object.keys(environment)
    .filter(each => each.startsWith('ETCD_'))
    .sort()) {
    const value = readVariable(environment, variable);
    if (value === undefined) continue;
    const name = variable.slice('ETCD_'.length).toLowerCase().replaceAll('_', '-');
    const hasVariable = !FLAGS_WITHOUT_VARIABLE.includes(name) && !isEtcd2Flag(name) && variableOf(name) === variable;
    const flag = hasVariable ? findAnyFlag(name) : undefined;
    if (flag === undefined) unknown.push(`unrecognized environment variable ${variable}`);
    else if (isFlagOfEtcd(name)) assign(values, given, { variable, name, flag, value });
    else foreign.push({ variable, name, flag, value });
  }
  const resolve = (assignments: readonly Assignment[], warnings: readonly string[]): Settings => {
    const all = new Map(values);
    for (const assignment of assignments) assign(all, values, assignment);
    if (all.has('listen-client-urls') && !all.has('advertise-client-urls')) {
      throw invalidOption('--advertise-client-urls is required when --listen-client-urls is set explicitly');
    }
    const settings = resolveSettings(all);
    return { ...settings, warnings: [...settings.warnings, ...unknown, ...warnings] };
  };
  const { usable, warnings } = selectUsable(foreign, assignments => resolveOptions(resolve(assignments, []).options));
  const foreignVariables = usable.map(describeEffect);
  return { ...resolve(usable, [...warnings, ...foreignVariables]), foreignVariables };
}

/** Throws StartError if the variable conflicts with a flag in `given` or has an invalid value. */
function assign(values: FlagTexts, given: FlagTexts, { variable, name, flag, value }: Assignment): void {
  if (given.has(flag.name)) {
    throw invalidOption(
      `conflicting environment variable "${variable}" is shadowed by corresponding command-line flag "--${name}" ` +
        '(either unset environment variable or disable flag)',
    );
  }
  const problem = findValueError(flag, value);
  if (problem !== undefined) throw invalidOption(`invalid value "${value}" for ${variable}: ${problem}`);
  setFlag(values, name, value);
}

/** Returns the assignments with which `check` does not throw StartError, and a warning for each of the others. */
function selectUsable(assignments: readonly Assignment[], check: (assignments: readonly Assignment[]) => unknown) {
  const findError = (candidates: readonly Assignment[]): StartError | undefined => {
    try {
      check(candidates);
      return undefined;
    } catch (error) {
      if (!(error instanceof StartError)) throw error;
      return error;
    }
  };
  // Some are valid only together.
  if (assignments.length === 0 || findError(assignments) === undefined) return { usable: assignments, warnings: [] };
  const usable: Assignment[] = [];
  const warnings: string[] = [];
  for (const assignment of assignments) {
    const error = findError([...usable, assignment]);
    if (error === undefined) usable.push(assignment);
    else warnings.push(describeFailure(assignment, error));
  }
  return { usable, warnings };
}

/** The value is left out, because a URL may have a password. */
function describeEffect({ variable, flag }: Assignment): string {
  return `${variable} is not a variable of etcd, but it sets kvorum's --${flag.name}; unset it if that is not intended`;
}

function describeFailure({ variable }: Assignment, { message }: StartError): string {
  return `ignoring ${variable}, which is not a variable of etcd: ${message}`;
}
