/**
 * `kvorum lab VERB …`: breaks, mends and reads a cluster that was started with --lab.
 *
 *     kvorum lab kill m2        POST /lab/kill {"member":"m2"}
 *     kvorum lab history KEY    GET /lab/history?key=KEY
 *
 * Which words a verb takes stands in the lab's own tables (lab/verbs.ts, lab/queries.ts).
 */
import { didYouMean } from '../base/nearest.js';
import { invalidOption, StartError } from '../host/start-error.js';
import { type AnyBody, type Fields, kinds } from '../lab/fields.js';
import { queries } from '../lab/queries.js';
import { verbs } from '../lab/verbs.js';
import { type Printer, readArgs, settingIn } from './arguments.js';
import { askedHelp, type FlagTable, type HelpText, helpFlags, type Row, sections } from './help.js';

/** What stands on a command line for each kind of value. */
const placeholders = {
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

interface Entry {
  readonly about: string;
  readonly fields: Fields;
}

const acting: Readonly<Record<string, Entry>> = verbs;
const reading: Readonly<Record<string, Entry>> = queries;
const all: Readonly<Record<string, Entry>> = { ...verbs, ...queries };

/** Every flag of every verb, with whose it is. */
function verbFlags(): FlagTable {
  const users = new Map<string, string[]>();
  const flags: Record<string, FlagTable[string]> = {};
  for (const [name, { fields }] of Object.entries(all)) {
    for (const { flag, kind, about } of Object.values(fields)) {
      if (flag === undefined) continue;
      const names = [...(users.get(flag) ?? []), name];
      users.set(flag, names);
      const type = kind === 'boolean' ? 'boolean' : 'string';
      flags[flag] = { type, placeholder: placeholders[kind], help: `${names.join(', ')}: ${about}` };
    }
  }
  return flags;
}

const flags: FlagTable = {
  lab: { type: 'string', placeholder: 'URL', help: 'the URL that kvorum start --lab printed (default $KVORUM_LAB)' },
  ...verbFlags(),
  ...helpFlags,
};

const help: HelpText = {
  usage: ['lab VERB [ARGUMENT…] [flags]'],
  about: 'Breaks and mends a cluster that was started with kvorum start --lab.',
  examples: ['kvorum lab kill m2', 'kvorum lab partition m1', 'kvorum lab delay m1 m2 200ms'],
  groups: { Flags: flags },
};

/** Asks the lab; the exit code. Rejects with StartError for a wrong command line, and for what the lab refuses. */
export async function labCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, positionals } = readArgs(args, flags);
  const asked = askedHelp(values, help);
  if (asked !== undefined) {
    const rows = sections([
      ['Verbs', rowsOf(acting)],
      ['What can be read', rowsOf(reading)],
    ]);
    print.out(`${asked}${rows.join('\n')}\n`);
    return 0;
  }
  const [name = 'what?', ...words] = positionals;
  const entry = Object.hasOwn(all, name) ? all[name] : undefined;
  if (entry === undefined) {
    const names = Object.keys(all);
    throw invalidOption(
      `lab ${name}${didYouMean(name, names) || `; there are ${names.join(', ')}, see kvorum lab --help`}`,
    );
  }
  const lab = placeOf(typeof values.lab === 'string' ? values.lab : settingIn(process.env, 'KVORUM_LAB'));
  const body = bodyOf(name, entry, words, values);
  print.out(`${Object.hasOwn(acting, name) ? await act(lab, name, body) : await read(lab, name, body)}\n`);
  return 0;
}

function rowsOf(table: Readonly<Record<string, Entry>>): Row[] {
  return Object.entries(table).map(([name, entry]) => [usageOf(name, entry), entry.about]);
}

/** `delay MEMBER MEMBER TIME` */
function usageOf(name: string, { fields }: Entry): string {
  const places = Object.entries(fields).filter(([, { flag }]) => flag === undefined);
  const words = places.map(([field, { kind, isOptional }]) => {
    const word = kind === 'text' ? field.toUpperCase() : placeholders[kind];
    return isOptional === true ? `[${word}]` : word;
  });
  return [name, ...words].join(' ');
}

/** What the words of a command line say; throws StartError. */
function bodyOf(
  name: string,
  entry: Entry,
  words: readonly string[],
  values: Readonly<Record<string, unknown>>,
): AnyBody {
  const body: Record<string, unknown> = {};
  const usage = invalidOption(`usage: kvorum lab ${usageOf(name, entry)}`);
  const known = ['lab', ...Object.values(entry.fields).map(({ flag }) => flag)];
  const strange = Object.keys(values).find(flag => !known.includes(flag));
  if (strange !== undefined) throw invalidOption(`kvorum lab ${name} has no flag --${strange}; see kvorum lab --help`);
  const rest = [...words];
  for (const [field, { kind, flag, isOptional }] of Object.entries(entry.fields)) {
    if (flag !== undefined && values[flag] === undefined) continue;
    const given = flag !== undefined ? [String(values[flag])] : rest.splice(0, kind === 'groups' ? rest.length : 1);
    if (given.length === 0 && isOptional === true) continue;
    const value = given.length === 0 ? undefined : kinds[kind].read(given);
    if (value === undefined && flag !== undefined) {
      throw invalidOption(`--${flag} is ${kinds[kind].about}, not ${given[0]}`);
    }
    if (value === undefined) throw usage;
    body[field] = value;
  }
  if (rest.length > 0) throw usage;
  return body;
}

interface Place {
  readonly url: string;
  readonly token: string;
}

/** Where the lab is, from either form of its URL; throws StartError. */
function placeOf(text: string | undefined): Place {
  if (text === undefined) {
    throw invalidOption('which lab? Start one with kvorum start --lab, and set KVORUM_LAB as it says');
  }
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const token = url?.password || url?.hash.slice(1) || '';
  if (url?.protocol === 'http:' && token !== '') return { url: url.origin, token };
  throw invalidOption('that is no URL of a lab; they look like http://127.0.0.1:PORT/#TOKEN');
}

/** What came of a verb, as a line. */
async function act(lab: Place, name: string, body: AnyBody): Promise<string> {
  return JSON.stringify(await ask(lab, name, { method: 'POST', body: JSON.stringify(body) }));
}

/** What was read, for people and programs. */
async function read(lab: Place, name: string, query: AnyBody): Promise<string> {
  const search = new URLSearchParams(
    Object.entries(query).map(([field, value]): [string, string] => [field, String(value)]),
  );
  return JSON.stringify(await ask(lab, `${name}?${search}`, {}), undefined, 2);
}

/** Rejects with StartError when nobody answers, and with what the lab says against it. */
async function ask({ url, token }: Place, path: string, request: RequestInit): Promise<unknown> {
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const response = await fetch(`${url}/lab/${path}`, { ...request, headers }).catch((error: Error) => {
    throw new StartError(
      'KVORUM_COMMAND_FAILED',
      `no lab answers at ${url}: ${(error.cause as Error | undefined)?.message ?? error.message}`,
    );
  });
  const answer = (await response.json().catch(() => {
    throw new StartError(
      'KVORUM_COMMAND_FAILED',
      `what answers at ${url} is no lab; set KVORUM_LAB as kvorum start --lab says`,
    );
  })) as { readonly error?: { readonly message: string } };
  if (answer.error !== undefined) throw new StartError('KVORUM_COMMAND_FAILED', answer.error.message);
  return answer;
}
