/**
 * `kvorum lab COMMAND …`: injects faults into and inspects a cluster that was started with --lab.
 *
 *     kvorum lab kill m2        POST /lab/kill {"member":"m2"}
 *     kvorum lab history KEY    GET /lab/history?key=KEY
 *
 * The commands and their arguments are defined in lab/actions.ts and lab/queries.ts.
 */
import { didYouMean } from '../base/nearest.js';
import { invalidOption, StartError } from '../host/start-error.js';
import { ACTIONS, isAction, LISTED_ACTIONS } from '../lab/actions.js';
import { type AnyBody, FIELD_KINDS, type Fields } from '../lab/fields.js';
import { QUERIES } from '../lab/queries.js';
import { type Printer, readArgs, readVariable } from './arguments.js';
import { askedHelp, type FlagTable, type HelpText, helpFlags, type Row, sections } from './help.js';

/** Placeholder in the help text for each kind of value. */
const PLACEHOLDERS = {
  member: 'MEMBER',
  groups: 'MEMBER,…',
  milliseconds: 'TIME',
  seconds: 'TIME',
  permille: 'PERCENT',
  lease: 'LEASE',
  text: 'TEXT',
  count: 'N',
  boolean: '',
} as const;

interface Command {
  readonly description: string;
  readonly fields: Fields;
}

const ACTION_COMMANDS: Readonly<Record<string, Command>> = Object.fromEntries(
  LISTED_ACTIONS.map(name => [name, ACTIONS[name]]),
);
const QUERY_COMMANDS: Readonly<Record<string, Command>> = QUERIES;
const COMMANDS: Readonly<Record<string, Command>> = { ...ACTIONS, ...QUERIES };
/** The commands that help and error messages list. */
const LISTED_COMMANDS = { ...ACTION_COMMANDS, ...QUERY_COMMANDS };

/** Collects the flags of all commands. Each flag's help names the commands that accept it. */
function collectFlags(): FlagTable {
  const users = new Map<string, string[]>();
  const flags: Record<string, FlagTable[string]> = {};
  for (const [name, { fields }] of Object.entries(LISTED_COMMANDS)) {
    for (const { flag, kind, description } of Object.values(fields)) {
      if (flag === undefined) continue;
      const names = [...(users.get(flag) ?? []), name];
      users.set(flag, names);
      const type = kind === 'boolean' ? 'boolean' : 'string';
      flags[flag] = { type, placeholder: PLACEHOLDERS[kind], help: `${names.join(', ')}: ${description}` };
    }
  }
  return flags;
}

const flags: FlagTable = {
  lab: { type: 'string', placeholder: 'URL', help: 'the URL that kvorum start --lab printed (default $KVORUM_LAB)' },
  ...collectFlags(),
  ...helpFlags,
};

const help: HelpText = {
  usage: ['lab COMMAND [ARGUMENT…] [flags]'],
  about: 'Injects faults into and inspects a cluster started with kvorum start --lab.',
  examples: ['kvorum lab kill m2', 'kvorum lab partition m1', 'kvorum lab delay m1 m2 200ms'],
  groups: { Flags: flags },
};

/** Runs `kvorum lab` and returns the exit code. Rejects with StartError for invalid arguments or a failed request. */
export async function labCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, positionals } = readArgs(args, flags);
  const helpText = askedHelp(values, help);
  if (helpText !== undefined) {
    const rows = sections([
      ['Actions', helpRows(ACTION_COMMANDS)],
      ['Queries', helpRows(QUERY_COMMANDS)],
    ]);
    print.out(`${helpText}${rows.join('\n')}\n`);
    return 0;
  }
  const [name = '', ...words] = positionals;
  const command = Object.hasOwn(COMMANDS, name) ? COMMANDS[name] : undefined;
  if (command === undefined) {
    const names = Object.keys(LISTED_COMMANDS);
    const problem = name === '' ? 'missing lab command' : `unknown command lab ${name}`;
    const hint =
      (name !== '' && didYouMean(name, names)) || `; expected one of ${names.join(', ')}; see kvorum lab --help`;
    throw invalidOption(problem + hint);
  }
  const lab = parseLabUrl(typeof values.lab === 'string' ? values.lab : readVariable(process.env, 'KVORUM_LAB'));
  const body = parseBody(name, command, words, values);
  print.out(`${isAction(name) ? await runAction(lab, name, body) : await runQuery(lab, name, body)}\n`);
  return 0;
}

function helpRows(table: Readonly<Record<string, Command>>): Row[] {
  return Object.entries(table).map(([name, command]) => [formatUsage(name, command), command.description]);
}

/** Formats a command's usage, such as `delay MEMBER MEMBER TIME`. */
function formatUsage(name: string, { fields }: Command): string {
  const positional = Object.entries(fields).filter(([, { flag }]) => flag === undefined);
  const words = positional.map(([field, { kind, isOptional }]) => {
    const word = kind === 'text' ? field.toUpperCase() : PLACEHOLDERS[kind];
    return isOptional === true ? `[${word}]` : word;
  });
  return [name, ...words].join(' ');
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
  const known = ['lab', ...Object.values(command.fields).map(({ flag }) => flag)];
  const unknown = Object.keys(values).find(flag => !known.includes(flag));
  if (unknown !== undefined) throw invalidOption(`kvorum lab ${name} has no flag --${unknown}; see kvorum lab --help`);
  const rest = [...words];
  for (const [field, { kind, flag, isOptional }] of Object.entries(command.fields)) {
    if (flag !== undefined && values[flag] === undefined) continue;
    const given = flag !== undefined ? [String(values[flag])] : rest.splice(0, kind === 'groups' ? rest.length : 1);
    if (given.length === 0 && isOptional === true) continue;
    const value = given.length === 0 ? undefined : FIELD_KINDS[kind].parse(given);
    if (value === undefined && flag !== undefined) {
      throw invalidOption(`--${flag} must be ${FIELD_KINDS[kind].description}, got ${given[0]}`);
    }
    if (value === undefined) throw usage;
    body[field] = value;
  }
  if (rest.length > 0) throw usage;
  return body;
}

interface LabAddress {
  readonly url: string;
  readonly token: string;
}

/** Extracts the origin and token from either form of the lab URL. Throws StartError if it is missing or invalid. */
function parseLabUrl(text: string | undefined): LabAddress {
  if (text === undefined) {
    throw invalidOption('no lab URL given; run kvorum start --lab and set KVORUM_LAB to the printed value');
  }
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const token = url?.password || url?.hash.slice(1) || '';
  if (url?.protocol === 'http:' && token !== '') return { url: url.origin, token };
  throw invalidOption('invalid lab URL: expected http://127.0.0.1:PORT/#TOKEN');
}

/** Runs an action and returns the response as one line of JSON. */
async function runAction(lab: LabAddress, name: string, body: AnyBody): Promise<string> {
  return JSON.stringify(await sendRequest(lab, name, { method: 'POST', body: JSON.stringify(body) }));
}

/** Runs a query and returns the response as indented JSON. */
async function runQuery(lab: LabAddress, name: string, query: AnyBody): Promise<string> {
  const search = new URLSearchParams(
    Object.entries(query).map(([field, value]): [string, string] => [field, String(value)]),
  );
  return JSON.stringify(await sendRequest(lab, `${name}?${search}`, {}), undefined, 2);
}

/** Sends a request. Rejects with StartError if the lab is unreachable or returns an error. */
async function sendRequest({ url, token }: LabAddress, path: string, request: RequestInit): Promise<unknown> {
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const response = await fetch(`${url}/lab/${path}`, { ...request, headers }).catch((error: Error) => {
    throw new StartError(
      'KVORUM_COMMAND_FAILED',
      `cannot connect to the lab at ${url}: ${(error.cause as Error | undefined)?.message ?? error.message}`,
    );
  });
  const result = (await response.json().catch(() => {
    throw new StartError(
      'KVORUM_COMMAND_FAILED',
      `the server at ${url} is not a lab; set KVORUM_LAB to the value that kvorum start --lab printed`,
    );
  })) as { readonly error?: { readonly message: string } };
  if (result.error !== undefined) throw new StartError('KVORUM_COMMAND_FAILED', result.error.message);
  return result;
}
