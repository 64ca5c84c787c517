/**
 * What `kvorum get`, `put`, `del`, `txn`, `watch`, `lease` and `lock` share: they are etcdctl's verbs, with its flags,
 * its variables, its output and its exit codes, for those who have no etcdctl.
 *
 *     arguments --flags--> Invocation { client, output, timeouts } --run--> exit code; what fails: `Error: …` on stderr
 */
import { parseArgs } from 'node:util';
import { didYouMean } from '../../base/nearest.js';
import { type CallOptions, type EtcdClient, EtcdError } from '../../client/client.js';
import { parseDurationMs } from '../../host/config/duration.js';
import { StartError } from '../../host/start-error.js';
import { type Printer, settingIn } from '../arguments.js';
import { askedHelp, type FlagTable, helpFlags } from '../help.js';
import { accessFlags, connectTo, endpointsFlag, serverOf } from '../server.js';
import { ControlError, ExitCode } from './errors.js';
import { Output, type OutputFormat, outputFormats } from './output.js';

export type Values = Readonly<Record<string, string | boolean | undefined>>;

export interface Arguments {
  readonly values: Values;
  readonly words: readonly string[];
}

/** A verb that is being carried out. */
export interface Invocation extends Arguments {
  readonly client: EtcdClient;
  readonly output: Output;
  readonly print: Printer;
  /** What stands behind `--`, for verbs that run something; for the others it is words. */
  readonly command: readonly string[];
  /** For calls that etcdctl gives --command-timeout. */
  readonly brief: CallOptions;
}

export interface Verb {
  /** Behind `kvorum`. */
  readonly usage: string;
  readonly about: string;
  readonly examples: readonly string[];
  readonly flags: FlagTable;
  /** Whether what stands behind `--` is a command to run. */
  readonly runsCommand?: boolean;
  /** The exit code; default 0. */
  run(invocation: Invocation): Promise<number | undefined>;
}

const endpointDefault = '127.0.0.1:2379';

const commonFlags = {
  'write-out': {
    type: 'string',
    short: 'w',
    placeholder: 'FORMAT',
    help: 'simple (default), fields, json or protobuf',
  },
  ...endpointsFlag,
  ...helpFlags,
} as const satisfies FlagTable;

const furtherFlags = {
  hex: { type: 'boolean', help: 'show bytes as \\x66\\x6f' },
  'command-timeout': { type: 'string', placeholder: 'TIME', help: 'how long a call may take (default 5s)' },
  'dial-timeout': { type: 'string', placeholder: 'TIME', help: 'how long a connection may take (default 2s)' },
  // Taken from scripts that were written for etcdctl; they change nothing here.
  debug: { type: 'boolean' },
  'insecure-transport': { type: 'boolean' },
  'keepalive-time': { type: 'string' },
  'keepalive-timeout': { type: 'string' },
} as const satisfies FlagTable;

/** Carries a verb out; the exit code. */
export async function runVerb(verb: Verb, args: readonly string[], print: Printer): Promise<number> {
  try {
    const dashes = verb.runsCommand === true ? args.indexOf('--') : -1;
    const own = dashes === -1 ? args : args.slice(0, dashes);
    const command = dashes === -1 ? [] : args.slice(dashes + 1);
    const { values, words } = readWords(own, { ...verb.flags, ...commonFlags, ...furtherFlags, ...accessFlags });
    const asked = askedHelp(values, {
      ...verb,
      usage: [verb.usage],
      groups: { Flags: { ...verb.flags, ...commonFlags } },
      rest: { 'Output and time': furtherFlags, 'TLS and users': accessFlags },
    });
    if (asked !== undefined) {
      print.out(asked);
      return 0;
    }
    const output = new Output(print, {
      format: formatOf(settingOf(values, 'write-out') ?? 'simple'),
      isHex: settingOf(values, 'hex') === 'true',
      isValueOnly: values['print-value-only'] === true,
    });
    const server = await serverOf(values, process.env, endpointDefault);
    const client = connectTo({ ...server, connectTimeoutMs: timeoutOf(values, 'dial-timeout', '2s') });
    const brief = { timeoutMs: timeoutOf(values, 'command-timeout', '5s') };
    try {
      return (await verb.run({ values, words, command, client, output, print, brief })) ?? 0;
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

/** Reads flags as Go does: `--rev 5`, `--rev=-5`, `--prefix`, `--prefix=false`. Throws ControlError. */
export function readWords(args: readonly string[], flags: FlagTable): Arguments {
  try {
    const { values, positionals } = parseArgs({
      args: asNodeReads(args, flags),
      options: flags,
      allowPositionals: true,
    });
    return { values: values as Values, words: positionals };
  } catch (error) {
    throw new ControlError(ExitCode.Error, (error as Error).message.split(/\.\s/)[0] as string);
  }
}

function asNodeReads(args: readonly string[], flags: FlagTable): string[] {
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

/** A flag that etcdctl also takes from the environment. */
function settingOf(values: Values, flag: string): string | undefined {
  const value = values[flag] ?? settingIn(process.env, `ETCDCTL_${flag.toUpperCase().replaceAll('-', '_')}`);
  return value === undefined ? undefined : String(value);
}

function formatOf(text: string): OutputFormat {
  const format = outputFormats.find(name => name === text);
  if (format === undefined) throw new ControlError(ExitCode.BadFeature, 'unsupported output format');
  return format;
}

function timeoutOf(values: Values, flag: string, byDefault: string): number {
  const text = settingOf(values, flag) ?? byDefault;
  const timeoutMs = parseDurationMs(text);
  if (timeoutMs === undefined) throw new ControlError(ExitCode.Error, `--${flag}: ${text} is not a duration like 5s`);
  return timeoutMs;
}

/** A whole number; throws ControlError. */
export function numberOf(values: Values, flag: string): number {
  const text = values[flag] ?? '0';
  if (!/^-?\d+$/.test(String(text))) {
    throw new ControlError(ExitCode.Error, `invalid argument "${text}" for "--${flag}" flag: a whole number is wanted`);
  }
  return Number(text);
}

/** The id of a lease, in hexadecimal; throws ControlError. */
export function leaseIdOf(text: string): bigint {
  if (!/^[0-9a-f]{1,16}$/i.test(text)) {
    throw new ControlError(ExitCode.BadArguments, `bad lease ID (${text}), expecting ID in Hex`);
  }
  return BigInt.asIntN(64, BigInt(`0x${text}`));
}
