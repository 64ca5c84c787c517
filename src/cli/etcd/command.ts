/**
 * A drop-in replacement for the `etcd` binary, with the same flags, log lines and exit codes.
 */
import { writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { MemberThreads } from '../../host/member/thread.js';
import { explainStartError } from '../../host/start-errors.js';
import { variableOf } from '../args/flag.js';
import type { FlagTexts } from '../args/parse.js';
import { readVariable } from '../args/parse.js';
import { isTrue } from '../args/values.js';
import { trapNothing } from '../interruption.js';
import { hideProgressForJsonLog } from '../terminal/progress.js';
import { readArguments, UsageError } from './command-line.js';
import { resolveSettings, type Settings } from './settings.js';
import { resolveWithVariables } from './variables.js';

/** Runs a member until it receives a signal. On failure, sets the exit code. */
export async function etcdCommand(args: readonly string[], trapSignals = trapNothing): Promise<void> {
  const program = basename(process.argv[1] ?? '', '.js');
  if (/etcd/i.test(program)) setProcessName(program);
  let settings: Settings;
  try {
    const values = readArguments(args);
    if (isTrue(values.get('help'))) return void process.stdout.write((await import('./help.js')).helpText());
    if (isTrue(values.get('version'))) return void process.stdout.write((await import('./help.js')).versionText());
    settings = await loadSettings(values);
  } catch (error) {
    if (error instanceof UsageError) {
      process.stderr.write(`${error.message}\n${(await import('./help.js')).USAGE}`);
      process.exitCode = 2;
      return;
    }
    if (!(error instanceof StartError)) throw error;
    return (await import('./serve.js')).logFatal('failed to verify flags', error);
  }
  hideProgressForJsonLog(settings.options);
  const { options, restored } = settings;
  let threads: MemberThreads;
  try {
    if (restored !== undefined) await (await import('./import.js')).importBeforeStart(settings, restored);
    threads = new MemberThreads(options).load(options.members ?? 1);
  } catch (thrown) {
    const error = explainStartError(thrown, options.dataDir);
    if (!(error instanceof StartError)) throw error;
    return (await import('./serve.js')).logFatal('failed to start etcd', error, options);
  }
  await (await import('./serve.js')).serve(settings, threads, trapSignals);
}

/** Sets the process name, which would be `node`, because scripts stop the server by name (`pkill etcd`). */
function setProcessName(name: string): void {
  try {
    writeFileSync('/proc/self/comm', name);
  } catch {
    // Not on Linux.
  }
}

/** Reads the configuration file if there is one, and otherwise flags and variables. Throws StartError. */
async function loadSettings(values: FlagTexts): Promise<Settings> {
  const path = values.get('config-file') || readVariable(process.env, variableOf('config-file'));
  if (path !== undefined) {
    const file = (await import('./config-file.js')).readConfigFile(path);
    const { warnings, ...settings } = resolveSettings(file.values);
    return {
      ...settings,
      warnings: [`${path} is read; flags and environment variables are not`, ...file.warnings, ...warnings],
    };
  }
  return resolveWithVariables(values, process.env);
}
