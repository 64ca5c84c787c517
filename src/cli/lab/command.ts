/**
 * `kvorum lab COMMAND …`: injects faults into and inspects a cluster through its lab.
 *
 *     kvorum lab kill m2        POST /lab/kill {"member":"m2"}
 *     kvorum lab history KEY    GET /lab/history?key=KEY
 *
 * The commands and their arguments are defined in lab/actions.ts and lab/queries.ts.
 */
import { didYouMean } from '../../base/nearest.js';
import { invalidOption } from '../../base/start-error.js';
import { ACTIONS, type ActionName, isAction } from '../../lab/actions.js';
import { type AnyBody, FIELD_KINDS, type Field, type Fields } from '../../lab/fields.js';
import { QUERIES, type QueryName } from '../../lab/queries.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp, type Row } from '../args/help.js';
import { parseFlag, placeholderOf, toFlag } from '../args/lab-fields.js';
import { parseArguments } from '../args/parse.js';
import { createPrompt, credentialFlags, readCredentials } from '../connect/credentials.js';
import { findLab } from '../connect/find-lab.js';
import { formatQuery, type LabAddress, logInToLab, parseLabUrl, requestLab } from '../connect/lab-client.js';
import { dataDirFlag } from '../connect/running-cluster.js';
import { escapeOnTerminal } from '../terminal/escape.js';
import type { Printer } from '../terminal/printer.js';
import { createPaint, type Paint } from '../terminal/style.js';
import { formatActionResult, formatQueryResult } from './output.js';

interface Command {
  readonly description: string;
  readonly fields: Fields;
}

const COMMANDS: Readonly<Record<string, Command>> = { ...ACTIONS, ...QUERIES };

/** The commands that use the permissions of an etcd user. */
const USER_COMMANDS: ReadonlySet<string> = new Set([
  'keys',
  'history',
  'session',
  'watchers',
  'leases',
  'revoke',
  'log',
  'load',
  'inject',
  'rules',
  'held',
]);

/** Collects the flags of all commands. Each flag's help names the commands that accept it, for each of its meanings. */
function collectFlags(): FlagTable {
  const meanings = new Map<string, Map<string, string[]>>();
  const flags: Record<string, FlagTable[string]> = {};
  for (const [name, { fields }] of Object.entries(COMMANDS)) {
    for (const field of Object.values(fields)) {
      const { flag, description } = field;
      if (flag === undefined) continue;
      const users = meanings.get(flag) ?? new Map<string, string[]>();
      meanings.set(flag, users.set(description, [...(users.get(description) ?? []), name]));
      const help = [...users].map(([meaning, names]) => `${names.join(', ')}: ${meaning}`).join('; ');
      flags[flag] = { ...toFlag(field), help };
    }
  }
  return flags;
}

const commonFlags: FlagTable = {
  ...dataDirFlag,
  lab: { kind: 'text', placeholder: 'URL', help: 'use the lab at this URL (or set KVORUM_LAB)' },
  json: { kind: 'boolean', help: 'print JSON on a terminal too' },
};

const commandFlags: FlagTable = { ...credentialFlags, ...collectFlags() };

const flags: FlagTable = { ...commonFlags, ...commandFlags, ...helpFlags };

const MEMBER_HELP = 'MEMBER is a name, an ID or leader.';

const help: HelpText = {
  usage: ['lab COMMAND [ARGUMENT…] [flags]', 'lab COMMAND --help'],
  about: `Injects faults into and inspects a running cluster that has a lab. ${MEMBER_HELP}`,
  examples: [
    'kvorum lab kill leader',
    'kvorum lab partition m1',
    'kvorum lab inject --method Put --error timeout --when after',
  ],
  groups: { Flags: { ...commonFlags, ...helpFlags } },
  rest: { 'Flags of single commands': commandFlags },
  lists: { Actions: helpRows(ACTIONS), Queries: helpRows(QUERIES) },
};

/** Runs `kvorum lab` and returns the exit code. Rejects with StartError for invalid arguments or a failed request. */
export async function labCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, texts, words: allWords } = parseArguments(args, flags);
  const [name = '', ...words] = allWords;
  if (name === '' && printHelp(values, help, print)) return 0;
  const command = Object.hasOwn(COMMANDS, name) ? COMMANDS[name] : undefined;
  if (command === undefined) {
    if (name === 'trace') throw invalidOption('unknown command lab trace; use kvorum trace');
    const names = Object.keys(COMMANDS);
    const problem = name === '' ? 'missing lab command' : `unknown command lab ${name}`;
    const hint =
      (name !== '' && didYouMean(name, names)) || `; expected one of ${names.join(', ')}; see kvorum lab --help`;
    throw invalidOption(problem + hint);
  }
  if (printHelp(values, describeCommand(name, command), print)) return 0;
  rejectOtherFlags(name, command, [...texts.keys()]);
  const body = parseBody(name, command, words, values);
  const { user, password } = values as { readonly user?: string; readonly password?: string };
  const usesLogin = USER_COMMANDS.has(name);
  const credentials = usesLogin ? await readCredentials({ user, password }, process.env, createPrompt()) : undefined;
  const lab = await logInToLab(await selectLab(values), credentials);
  const paint = print.isTerminal === true && values.json !== true ? createPaint(true) : undefined;
  const text = isAction(name) ? runAction(lab, name, body, paint) : runQuery(lab, name as QueryName, body, paint);
  (paint === undefined ? escapeOnTerminal(print) : print).out(`${await text}\n`);
  return 0;
}

function helpRows(table: Readonly<Record<string, Command>>): Row[] {
  return Object.entries(table).map(([name, command]) => [formatUsage(name, command), command.description]);
}

/** Returns the help of one command. */
function describeCommand(name: string, command: Command): HelpText {
  const { description, fields } = command;
  const rows = listArguments(command).map(({ word, fieldName, field }, _, all): Row => {
    // The description of a flag may refer to one of several members by its field.
    const label = all.filter(other => other.word === word).length > 1 ? `\`${fieldName}\`, ` : '';
    const choices = field.choices === undefined ? '' : `: ${field.choices.join(', ')}`;
    return [word, label + field.description + choices];
  });
  const takesMember = Object.values(fields).some(({ kind }) => kind === 'member' || kind === 'groups');
  const sentence = `${description.charAt(0).toUpperCase()}${description.slice(1)}.`;
  return {
    usage: [`lab ${formatUsage(name, command)} [flags]`],
    about: takesMember ? `${sentence} ${MEMBER_HELP}` : sentence,
    examples: [],
    ...(rows.length > 0 && { arguments: rows }),
    groups: { Flags: listFlags(name, command) },
  };
}

/** Returns the positional fields of a command, each with its word in the usage. */
function listArguments({ fields }: Command): { word: string; fieldName: string; field: Field }[] {
  return Object.entries(fields)
    .filter(([, { flag }]) => flag === undefined)
    .map(([fieldName, field]) => {
      const word = field.kind === 'text' ? fieldName.toUpperCase() : placeholderOf(field);
      return { word, fieldName, field };
    });
}

/** Returns the flags that a command accepts, beginning with its own. */
function listFlags(name: string, { fields }: Command): FlagTable {
  const own = Object.values(fields).flatMap(field => (field.flag === undefined ? [] : [[field.flag, toFlag(field)]]));
  return { ...Object.fromEntries(own), ...commonFlags, ...(USER_COMMANDS.has(name) && credentialFlags), ...helpFlags };
}

/** Formats a command's usage, such as `delay MEMBER MEMBER TIME`. */
function formatUsage(name: string, command: Command): string {
  const words = listArguments(command).map(({ word, field }) => (field.isOptional === true ? `[${word}]` : word));
  return [name, ...words].join(' ');
}

/** Throws StartError if one of the `given` flags belongs to another command. */
function rejectOtherFlags(name: string, command: Command, given: readonly string[]): void {
  const known = listFlags(name, command);
  const unknown = given.find(flag => !Object.hasOwn(known, flag));
  if (unknown === undefined) return;
  throw invalidOption(`kvorum lab ${name} has no flag --${unknown}; see kvorum lab ${name} --help`);
}

/** Builds the request body from the command line. Throws StartError for invalid arguments. */
function parseBody(
  name: string,
  command: Command,
  words: readonly string[],
  values: Readonly<Record<string, unknown>>,
): AnyBody {
  const body: Record<string, unknown> = {};
  const usage = invalidOption(`usage: kvorum lab ${formatUsage(name, command)}`);
  const rest = [...words];
  for (const [fieldName, field] of Object.entries(command.fields)) {
    const { kind, flag, isOptional } = field;
    if (flag !== undefined) {
      const value = parseFlag(field, values[flag]);
      if (value !== undefined) body[fieldName] = value;
      continue;
    }
    const given = rest.splice(0, kind === 'groups' ? rest.length : 1);
    if (given.length === 0 && isOptional === true) continue;
    const value = given.length === 0 ? undefined : FIELD_KINDS[kind].parse(given);
    if (value === undefined) throw usage;
    body[fieldName] = value;
  }
  if (rest.length > 0) throw usage;
  return body;
}

/** Returns the lab that --lab, --data-dir, KVORUM_LAB or the folder selects, in that order. Rejects with StartError. */
async function selectLab({ lab, 'data-dir': dataDir }: Readonly<Record<string, unknown>>): Promise<LabAddress> {
  if (typeof lab !== 'string') return await findLab(dataDir as string | undefined, '--lab URL');
  if (dataDir !== undefined) throw invalidOption('--lab and --data-dir are mutually exclusive; remove one of them');
  return parseLabUrl(lab);
}

/** Runs an action. Returns a sentence if there is `paint`, and otherwise the response as one line of JSON. */
async function runAction(lab: LabAddress, name: ActionName, body: AnyBody, paint: Paint | undefined): Promise<string> {
  const response = await requestLab(lab, name, { method: 'POST', body: JSON.stringify(body) });
  return paint === undefined ? JSON.stringify(response) : formatActionResult(name, response, paint);
}

/** Runs a query. Returns a table if there is `paint`, and otherwise the response as indented JSON. */
async function runQuery(lab: LabAddress, name: QueryName, query: AnyBody, paint: Paint | undefined): Promise<string> {
  const response = await requestLab(lab, `${name}?${formatQuery(query)}`, {});
  // The state of a real etcd, which names its server, lacks most columns of the table.
  if (paint === undefined || name === 'openapi' || 'server' in Object(response))
    return JSON.stringify(response, undefined, 2);
  return formatQueryResult(name, response, paint);
}
