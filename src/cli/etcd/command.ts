/**
 * kvorum in place of the `etcd` binary: takes its flags, says what it says, ends as it ends.
 */
import { writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { MemberThreads } from '../../host/member/thread.js';
import { invalidOption, StartError } from '../../host/start-error.js';
import { settingIn } from '../arguments.js';
import { variableOf } from '../flag-table.js';
import type { FlagValues } from '../flags.js';
import { addVariables, hostVerb, isTrue, readArguments, UsageError } from './command-line.js';
import { type Settings, settingsOf } from './settings.js';

/**
 * The arguments of a command line that is meant for etcd; undefined: it is not. The program was called by a name like
 * `etcd` or `kvorum-etcd`, or gives its member a name, which `kvorum start` does not.
 */
export function argumentsForEtcd(program: string, args: readonly string[]): readonly string[] | undefined {
  if (/(^|[\\/])(kvorum-)?etcd(\.[cm]?js|\.exe)?$/i.test(program)) return args;
  const flags = args[0] === 'start' ? args.slice(1) : args;
  const isNamed = flags[0]?.startsWith('-') === true && flags.some(flag => /^--?name(=|$)/.test(flag));
  return isNamed ? flags : undefined;
}

/** Runs a member until a signal ends it, or sets the exit code. */
export async function etcdCommand(args: readonly string[]): Promise<void> {
  const [verb, place] = args;
  const program = basename(process.argv[1] ?? '', '.js');
  if (/etcd/i.test(program)) nameProcess(verb === hostVerb ? 'kvorum' : program);
  if (verb === hostVerb && place !== undefined) {
    await (await import('../../host/processes/members-host.js')).hostMembers(place);
    process.exit(0);
  }
  let settings: Settings;
  try {
    const values = readArguments(args);
    if (isTrue(values.get('help'))) return void process.stdout.write((await import('./help.js')).helpText());
    if (isTrue(values.get('version'))) return void process.stdout.write((await import('./help.js')).versionText());
    settings = await settingsFrom(values);
  } catch (error) {
    if (error instanceof UsageError) {
      process.stderr.write(`${error.message}\n${(await import('./help.js')).usage}`);
      process.exitCode = 2;
      return;
    }
    if (!(error instanceof StartError)) throw error;
    return (await import('./serve.js')).refuse('failed to verify flags', error);
  }
  if (settings.restored !== undefined) {
    const { importBeforeStart } = await import('./import.js');
    if (!(await importBeforeStart(settings, settings.restored))) return;
  }
  if (settings.company !== undefined) {
    const { serveInCompany } = await import('./serve-in-company.js');
    return await serveInCompany(settings);
  }
  const { members = 1 } = settings.options;
  const threads = new MemberThreads(settings.options).load(members);
  await (await import('./serve.js')).serve(settings, threads);
}

/** Scripts end what they have started by its name, which to the system is `node`. */
function nameProcess(name: string): void {
  try {
    writeFileSync('/proc/self/comm', name);
  } catch {
    // Not on Linux.
  }
}

/** By the configuration file alone, if there is one. Throws StartError. */
async function settingsFrom(values: FlagValues): Promise<Settings> {
  const path = values.get('config-file') || settingIn(process.env, variableOf('config-file'));
  if (path !== undefined) {
    const file = (await import('./config-file.js')).readConfigFile(path);
    const { warnings, ...settings } = settingsOf(file.values);
    return {
      ...settings,
      warnings: [`${path} is read; flags and environment variables are not`, ...file.warnings, ...warnings],
    };
  }
  const unknown = addVariables(values, process.env);
  if (values.has('listen-client-urls') && !values.has('advertise-client-urls')) {
    throw invalidOption('--advertise-client-urls is required when --listen-client-urls is set explicitly');
  }
  const { warnings, ...settings } = settingsOf(values);
  return { ...settings, warnings: [...warnings, ...unknown.map(name => `unrecognized environment variable ${name}`)] };
}
