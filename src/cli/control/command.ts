/**
 * The shared runner of `kvorum get`, `put`, `del`, `txn`, `watch`, `lease` and `lock`. These subcommands have etcdctl's
 * flags, environment variables, output and exit codes, for use where etcdctl is not installed.
 *
 *     arguments --flags--> Invocation { client, output, timeouts } --run--> exit code; on failure `Error: …` on stderr
 */
import { parseArgs } from 'node:util';
import { didYouMean } from '../../base/nearest.js';
import { type CallOptions, type EtcdClient, EtcdError } from '../../client/client.js';
import { parseDurationMs } from '../../host/config/duration.js';
import { StartError } from '../../host/start-error.js';
import { readVariable } from '../args/arguments.js';
import { askedHelp, type FlagTable, helpFlags } from '../args/help.js';
import { prepareServer } from '../connect/prepare-server.js';
import { findTarget, targetFlags } from '../connect/running-cluster.js';
import { accessFlags, connectTo } from '../connect/server.js';
import { escapeOnTerminal } from '../terminal/escape.js';
import type { Printer } from '../terminal/printer.js';
import { ControlError, ExitCode } from './errors.js';
import { OUTPUT_FORMATS, Output, type OutputFormat, type OutputStyle } from './output.js';

export type Values = Readonly<Record<string, string | boolean | undefined>>;

export interface Arguments {
  readonly values: Values;
  readonly words: readonly string[];
}

/** The arguments of a running subcommand, and its output. */
export interface Context extends Arguments {
  readonly output: Output;
  readonly print: Printer;
}

/** The context of a subcommand that uses a cluster. */
export interface Invocation extends Context {
  readonly client: EtcdClient;
  /** The arguments after `--`, if the subcommand runs a command. Otherwise they are part of `words`. */
  readonly command: readonly string[];
  /** Options for the requests to which etcdctl applies --command-timeout. */
  readonly callOptions: CallOptions;
}

export interface Subcommand {
  /** The usage line, without the leading `kvorum`. */
  readonly usage: string;
  readonly about: string;
  readonly examples: readonly string[];
  readonly flags: FlagTable;
  /** Whether the arguments after `--` are a command to run. */
  readonly runsCommand?: boolean;
  /** Whether the subcommand decodes Kubernetes objects, and so has the format `yaml`. */
  readonly printsYaml?: boolean;
  /** Runs the subcommand on the file of --snapshot, instead of {@link Subcommand.run}. */
  runOnSnapshot?(context: Context, path: string): Promise<void>;
  /** Runs the subcommand and returns its exit code. Undefined means 0. */
  run(invocation: Invocation): Promise<number | undefined>;
}

const DEFAULT_ENDPOINT = '127.0.0.1:2379';

const commonFlags = {
  'write-out': {
    type: 'string',
    short: 'w',
    placeholder: 'FORMAT',
    help: 'simple (default), fields, json or protobuf',
  },
  ...targetFlags,
  ...helpFlags,
} as const satisfies FlagTable;

const yamlFlags = {
  'write-out': { ...commonFlags['write-out'], help: 'simple (default), fields, json, protobuf or yaml' },
  'show-managed-fields': { type: 'boolean', help: 'keep the managedFields of decoded Kubernetes objects' },
} as const satisfies FlagTable;

const snapshotFlag = {
  snapshot: { type: 'string', placeholder: 'FILE', help: 'read a snapshot file instead of a running cluster' },
} as const satisfies FlagTable;

const extraFlags = {
  hex: { type: 'boolean', help: 'print bytes as \\x66\\x6f' },
  'command-timeout': { type: 'string', placeholder: 'TIME', help: 'request timeout (default 5s)' },
  'dial-timeout': { type: 'string', placeholder: 'TIME', help: 'connection timeout (default 2s)' },
  // Accepted and ignored, for scripts that were written for etcdctl.
  debug: { type: 'boolean' },
  'insecure-transport': { type: 'boolean' },
  'keepalive-time': { type: 'string' },
  'keepalive-timeout': { type: 'string' },
} as const satisfies FlagTable;

/** Runs a subcommand and returns its exit code. */
export async function runSubcommand(
  subcommand: Subcommand,
  args: readonly string[],
  printer: Printer,
): Promise<number> {
  const print = escapeOnTerminal(printer);
  try {
    const dashes = subcommand.runsCommand === true ? args.indexOf('--') : -1;
    const own = dashes === -1 ? args : args.slice(0, dashes);
    const command = dashes === -1 ? [] : args.slice(dashes + 1);
    const flags = listFlags(subcommand);
    const { values, words } = parseArguments(own, { ...flags, ...extraFlags, ...accessFlags });
    const helpText = askedHelp(values, {
      ...subcommand,
      usage: [subcommand.usage],
      groups: { Flags: flags },
      rest: { 'Output and timeouts': extraFlags, 'TLS and authentication': accessFlags },
    });
    if (helpText !== undefined) {
      print.out(helpText);
      return 0;
    }
    const output = new Output(print, readStyle(subcommand, values, print));
    if (values.snapshot !== undefined) {
      await subcommand.runOnSnapshot?.({ values, words, output, print }, readSnapshotPath(values));
      return 0;
    }
    const connectTimeoutMs = parseTimeout(values, 'dial-timeout', '2s');
    const target = await findTarget(values, process.env, {
      defaultEndpoints: DEFAULT_ENDPOINT,
      waitMs: connectTimeoutMs,
    });
    const client = connectTo({ ...(await prepareServer(target, connectTimeoutMs)), connectTimeoutMs });
    const callOptions = { timeoutMs: parseTimeout(values, 'command-timeout', '5s') };
    try {
      return (await subcommand.run({ values, words, command, client, output, print, callOptions })) ?? 0;
    } finally {
      client.close();
    }
  } catch (error) {
    const isExpected = error instanceof EtcdError || error instanceof StartError || error instanceof ControlError;
    if (!isExpected) throw error;
    print.error(`Error: ${error.message}\n`);
    return error instanceof ControlError ? error.exitCode : ExitCode.Error;
  }
}

function listFlags({ flags, printsYaml, runOnSnapshot }: Subcommand): FlagTable {
  const { 'write-out': writeOut, ...others } = commonFlags;
  return {
    ...flags,
    ...(printsYaml === true ? yamlFlags : { 'write-out': writeOut }),
    ...(runOnSnapshot === undefined ? {} : snapshotFlag),
    ...others,
  };
}

function readStyle({ printsYaml = false }: Subcommand, values: Values, { isTerminal }: Printer): OutputStyle {
  const given = readSetting(values, 'write-out');
  const format = given === 'yaml' && printsYaml ? given : parseFormat(given ?? 'simple');
  const isHex = readSetting(values, 'hex') === 'true';
  const decodesObjects = isTerminal === true && given === undefined && !isHex;
  if (isHex && format === 'yaml') throw new ControlError(ExitCode.BadArguments, '--hex is not for `--write-out=yaml`');
  if (values['show-managed-fields'] === true && format !== 'yaml' && !decodesObjects) {
    throw new ControlError(ExitCode.BadArguments, '--show-managed-fields is only for `--write-out=yaml`');
  }
  return { format, isHex, isValueOnly: values['print-value-only'] === true, decodesObjects };
}

function readSnapshotPath(values: Values): string {
  const other = Object.keys(targetFlags).find(flag => values[flag] !== undefined);
  if (other !== undefined) {
    throw new ControlError(
      ExitCode.BadArguments,
      `--snapshot and --${other} are mutually exclusive; remove one of them`,
    );
  }
  if (values.snapshot === '') throw new ControlError(ExitCode.BadArguments, '--snapshot needs the path of a file');
  return String(values.snapshot);
}

/** Parses flags as Go does: `--rev 5`, `--rev=-5`, `--prefix`, `--prefix=false`. Throws ControlError. */
export function parseArguments(args: readonly string[], flags: FlagTable): Arguments {
  try {
    const { values, positionals } = parseArgs({
      args: normalizeGoFlags(args, flags),
      options: flags,
      allowPositionals: true,
    });
    return { values: values as Values, words: positionals };
  } catch (error) {
    throw new ControlError(ExitCode.Error, (error as Error).message.split(/\.\s/)[0] as string);
  }
}

function normalizeGoFlags(args: readonly string[], flags: FlagTable): string[] {
  const read: string[] = [];
  for (let at = 0; at < args.length; at++) {
    const argument = args[at] as string;
    if (argument === '--') return [...read, ...args.slice(at)];
    const [, name, value] = /^--([^=]+)(?:=(.*))?$/s.exec(argument) ?? [];
    if (name === undefined) {
      read.push(argument.replace(/^(-[a-z])=/, '$1'));
      continue;
    }
    const flag = flags[name];
    if (flag === undefined) {
      throw new ControlError(
        ExitCode.Error,
        `unknown flag: --${name}${didYouMean(
          `--${name}`,
          Object.keys(flags).map(flag => `--${flag}`),
        )}`,
      );
    }
    if (flag.type === 'string') read.push(value === undefined ? `--${name}=${args[++at] ?? ''}` : argument);
    else if (value === undefined || value === 'true') read.push(`--${name}`);
  }
  return read;
}

/** Returns the value of a flag, or of its ETCDCTL_* variable. */
function readSetting(values: Values, flag: string): string | undefined {
  const value = values[flag] ?? readVariable(process.env, `ETCDCTL_${flag.toUpperCase().replaceAll('-', '_')}`);
  return value === undefined ? undefined : String(value);
}

function parseFormat(text: string): OutputFormat {
  const format = OUTPUT_FORMATS.find(name => name === text);
  if (format === undefined) throw new ControlError(ExitCode.BadFeature, 'unsupported output format');
  return format;
}

function parseTimeout(values: Values, flag: string, defaultValue: string): number {
  const text = readSetting(values, flag) ?? defaultValue;
  const timeoutMs = parseDurationMs(text);
  if (timeoutMs === undefined)
    throw new ControlError(ExitCode.Error, `--${flag}: invalid duration ${text}; use a value like 5s`);
  return timeoutMs;
}

/** Parses an integer flag, which defaults to 0. Throws ControlError. */
export function parseIntegerFlag(values: Values, flag: string): number {
  const text = values[flag] ?? '0';
  if (!/^-?\d+$/.test(String(text))) {
    throw new ControlError(ExitCode.Error, `invalid argument "${text}" for "--${flag}" flag: expected an integer`);
  }
  return Number(text);
}

/** Parses a hexadecimal lease ID. Throws ControlError. */
export function parseLeaseId(text: string): bigint {
  if (!/^[0-9a-f]{1,16}$/i.test(text)) {
    throw new ControlError(ExitCode.BadArguments, `bad lease ID (${text}), expecting ID in Hex`);
  }
  return BigInt.asIntN(64, BigInt(`0x${text}`));
}
