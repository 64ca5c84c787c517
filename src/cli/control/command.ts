/**
 * The shared runner of the subcommands that have etcdctl's flags, environment variables, output and exit codes, for use
 * where etcdctl is not installed.
 *
 *     arguments --flags--> Invocation { values, output, connect } --run--> exit code; on failure `Error: …` on stderr
 */

import { StartError } from '../../base/start-error.js';
import { type CallOptions, type EtcdClient, EtcdError } from '../../client/client.js';
import type { FlagTable, FlagValues } from '../args/flag.js';
import { helpFlags, printHelp } from '../args/help.js';
import { parseArguments, suggestFlag } from '../args/parse.js';
import type { Dialect } from '../args/tokens.js';
import { describeValues } from '../args/values.js';
import { ETCDCTL_DEFAULTS, etcdctlConnectionFlags, findEtcdctlServer } from '../connect/etcdctl-server.js';
import { targetFlags } from '../connect/running-cluster.js';
import { accessFlags, connectTo, type Server } from '../connect/server.js';
import type { TrapSignals } from '../interruption.js';
import { escapeOnTerminal } from '../terminal/escape.js';
import type { Printer } from '../terminal/printer.js';
import { ControlError, ExitCode } from './errors.js';
import { OUTPUT_FORMATS, Output, type OutputFormat, type OutputStyle } from './output.js';

/** A running subcommand. */
export interface Invocation<Table extends FlagTable = Record<never, never>> {
  readonly values: FlagValues<Table> & SharedValues;
  /** The names of the flags that are set. */
  readonly given: Pick<ReadonlySet<string>, 'has'>;
  readonly words: readonly string[];
  /** The arguments after `--`, if the subcommand runs a command. Otherwise they are part of `words`. */
  readonly command: readonly string[];
  readonly output: Output;
  readonly print: Printer;
  readonly trapSignals: TrapSignals;
  /** Options for the requests to which etcdctl applies --command-timeout. */
  readonly callOptions: CallOptions;
  /** Finds the cluster. A subcommand checks its words first, so that their errors do not depend on a cluster. */
  findServer(): Promise<Server>;
  /** Returns a client of `server`, by default of the cluster. It is closed when the subcommand ends. */
  connect(server?: Server): Promise<EtcdClient>;
}

export interface Subcommand<Table extends FlagTable = FlagTable> {
  /** The usage line, without the leading `kvorum`. */
  readonly usage: string;
  readonly about: string;
  readonly examples: readonly string[];
  readonly flags: Table;
  /** Whether the arguments after `--` are a command to run. */
  readonly runsCommand?: boolean;
  /** Whether the subcommand decodes Kubernetes objects, and so has the format `yaml`. */
  readonly printsYaml?: boolean;
  /** Runs the subcommand and returns its exit code. */
  run(invocation: Invocation<Table>): Promise<number>;
}

/** The syntax and the errors of etcdctl's flags. */
export const ETCDCTL_DIALECT: Dialect = {
  unknownFlag: (written, flags) => flagError(`unknown flag: ${written}${suggestFlag(written, flags)}`),
  missingValue: name => flagError(`flag needs an argument: --${name}`),
  invalidValue: (source, flag, text) =>
    flagError(`invalid argument "${text}" for "${source}": expected ${describeValues(flag)}`),
};

const formatFlags = {
  'write-out': {
    kind: 'text',
    short: 'w',
    placeholder: 'FORMAT',
    variable: 'ETCDCTL_WRITE_OUT',
    help: 'simple (default), fields, json or protobuf',
  },
} as const satisfies FlagTable;

const yamlFlags = {
  'write-out': { ...formatFlags['write-out'], help: 'simple (default), fields, json, protobuf or yaml' },
  'show-managed-fields': { kind: 'boolean', help: 'keep the managedFields of decoded Kubernetes objects' },
} as const satisfies FlagTable;

const extraFlags = {
  hex: { kind: 'boolean', variable: 'ETCDCTL_HEX', help: 'print bytes as \\x66\\x6f' },
  ...etcdctlConnectionFlags,
  'command-timeout': { ...etcdctlConnectionFlags['command-timeout'], default: ETCDCTL_DEFAULTS.commandMs },
  'dial-timeout': { ...etcdctlConnectionFlags['dial-timeout'], default: ETCDCTL_DEFAULTS.dialMs },
} as const satisfies FlagTable;

const sharedFlags = { ...formatFlags, ...targetFlags, ...helpFlags, ...extraFlags, ...accessFlags };

/** The values of the flags that all subcommands have, and of those that affect the output of the ones that have them. */
type SharedValues = FlagValues<typeof sharedFlags> & {
  readonly [Name in 'show-managed-fields' | 'print-value-only' | 'keys-only']?: boolean;
};

/** Runs a subcommand and returns its exit code. */
export async function runSubcommand(
  subcommand: Subcommand,
  args: readonly string[],
  printer: Printer,
  trapSignals: TrapSignals,
): Promise<number> {
  const print = escapeOnTerminal(printer);
  const clients: EtcdClient[] = [];
  try {
    const { printsYaml = false, runsCommand = false } = subcommand;
    const flags: object = {
      ...subcommand.flags,
      ...(printsYaml ? yamlFlags : formatFlags),
      ...targetFlags,
      ...helpFlags,
    };
    const options = { dialect: ETCDCTL_DIALECT, runsCommand };
    const { values, texts, words, command } = parseArguments(args, { ...sharedFlags, ...flags }, options);
    const help = {
      ...subcommand,
      usage: [subcommand.usage],
      groups: { Flags: flags as FlagTable },
      rest: { 'Output and connection': extraFlags, 'TLS and authentication': accessFlags },
    };
    if (printHelp(values, help, print)) return 0;
    const output = new Output(print, readStyle(values, printsYaml, print));
    const callOptions = { timeoutMs: values['command-timeout'] };
    const findServer = () => findEtcdctlServer(values, ETCDCTL_DEFAULTS.endpoints);
    const connect = async (server?: Server): Promise<EtcdClient> => {
      const client = connectTo(server ?? (await findServer()));
      clients.push(client);
      return client;
    };
    return await subcommand.run({
      values,
      given: texts,
      words,
      command,
      output,
      print,
      trapSignals,
      callOptions,
      findServer,
      connect,
    });
  } catch (error) {
    return reportError(error, print);
  } finally {
    for (const client of clients) client.close();
  }
}

/** Prints an error as etcdctl does, and returns its exit code. Throws an unexpected error again. */
export function reportError(error: unknown, print: Printer): number {
  if (!(error instanceof EtcdError || error instanceof StartError || error instanceof ControlError)) throw error;
  print.error(`Error: ${error.message}\n`);
  return error instanceof ControlError ? error.exitCode : ExitCode.Error;
}

function readStyle(values: SharedValues, printsYaml: boolean, { isTerminal }: Printer): OutputStyle {
  const { 'write-out': given, hex: isHex } = values;
  const format = given === 'yaml' && printsYaml ? given : parseFormat(given ?? 'simple');
  const decodesObjects = isTerminal === true && given === undefined && !isHex;
  if (isHex && format === 'yaml') throw new ControlError(ExitCode.BadArguments, '--hex is not for `--write-out=yaml`');
  if (values['show-managed-fields'] && format !== 'yaml' && !decodesObjects) {
    throw new ControlError(ExitCode.BadArguments, '--show-managed-fields is only for `--write-out=yaml`');
  }
  return { format, isHex, isValueOnly: values['print-value-only'] === true, decodesObjects };
}

/** Parses the value of --write-out. Throws ControlError. */
export function parseFormat(text: string): OutputFormat {
  const format = OUTPUT_FORMATS.find(name => name === text);
  if (format === undefined) throw new ControlError(ExitCode.BadFeature, 'unsupported output format');
  return format;
}

function flagError(message: string): ControlError {
  return new ControlError(ExitCode.Error, message);
}
