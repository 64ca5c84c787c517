/**
 * `kvorum member add|remove|promote|list|replace|recover`: the membership of a running cluster, in one step.
 *
 *     kvorum member add --learner        a new member: the running kvorum gives it a thread and a free port at once
 *     kvorum member promote ID           a learner that has caught up becomes a voter
 *     kvorum member remove ID            its thread ends and its data is deleted
 *     kvorum member replace NAME         it is rebuilt from the others (member-rebuild.ts, as is `recover`)
 *
 * A thin client of any member's endpoint; ids are hexadecimal, as everywhere. `etcdctl member` does the same.
 */
import { existsSync } from 'node:fs';
import { type EtcdClient, EtcdError, type Member } from '../client/client.js';
import { freePeerUrl } from '../host/resolve-options.js';
import { invalidOption, StartError } from '../host/start-error.js';
import { defaultEndpoints, oneOf, type Printer, readArgs, settingIn } from './arguments.js';
import { askedHelp, type FlagTable, helpFlags } from './help.js';
import { recover, replaceAtServer, replaceInDirectory } from './member-rebuild.js';
import { accessFlags, connectTo, endpointsFlag, serverOf } from './server.js';

const DEFAULT_DATA_DIR = 'kvorum.data';

const flags = {
  learner: { type: 'boolean', default: false, help: 'add: a member that does not vote until it is promoted' },
  'peer-urls': { type: 'string', placeholder: 'URL,…', help: 'add: enter its id; nothing listens there' },
  'data-dir': {
    type: 'string',
    multiple: true,
    placeholder: 'DIR',
    help: `replace, recover: default ${DEFAULT_DATA_DIR}`,
  },
  ...endpointsFlag,
  ...helpFlags,
} as const satisfies FlagTable;

const help = {
  usage: [
    'member list',
    'member add [--learner]',
    'member promote|remove ID',
    'member replace NAME',
    'member recover [NAME…]',
  ],
  about:
    'Lists and changes the members of a running cluster. An added member gets a thread and a free port at once. ' +
    'replace rebuilds a damaged member from the others, in a running or stopped cluster. ' +
    'recover is for a stopped cluster that has lost its quorum: it keeps the named members, by default the intact ones, and rebuilds the rest from them.',
  examples: ['kvorum member list', 'kvorum member remove 9e737febb6b99eee', 'kvorum member replace m2'],
  groups: { Flags: flags },
  rest: { 'TLS and users': accessFlags },
};

const verbs = ['list', 'add', 'promote', 'remove', 'replace', 'recover'] as const;

/** How long an added member may take to be there, and how often one looks. */
const startTimeoutMs = 30_000;
const lookEveryMs = 100;

/** Runs a verb; the exit code. Rejects with StartError for a wrong command line and for what the cluster refuses. */
export async function memberCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, positionals } = readArgs(args, { ...flags, ...accessFlags });
  const [name, ...ids] = positionals;
  const asked = askedHelp(values, help);
  if (asked !== undefined) {
    print.out(asked);
    return 0;
  }
  const verb = oneOf('member', verbs, name);
  const argument = { list: undefined, add: undefined, promote: 'ID', remove: 'ID', replace: 'NAME', recover: 'NAME' }[
    verb
  ];
  if (verb !== 'recover' && ids.length !== (argument === undefined ? 0 : 1)) {
    throw invalidOption(
      `member ${verb} takes ${argument ? `one ${argument}; see kvorum member list` : 'nothing but flags'}`,
    );
  }
  const dataDirs = dataDirsOf(verb, values['data-dir'], values.endpoints);
  if (dataDirs !== undefined) {
    await (verb === 'recover' ? recover(dataDirs, ids, print) : replaceInDirectory(dataDirs, ids[0] as string, print));
    return 0;
  }
  const server = await serverOf(values, process.env, defaultEndpoints);
  const client = connectTo(server);
  try {
    if (verb === 'add') await add(client, values['peer-urls']?.split(','), values.learner, print);
    else if (verb === 'list') for (const member of await client.memberList()) print.out(`${lineOf(member)}\n`);
    else if (verb === 'replace') await replaceAtServer(client, server, ids[0] as string, print);
    else if (verb !== 'recover') await change(client, verb, idOf(ids[0] as string), print);
    return 0;
  } catch (error) {
    if (error instanceof EtcdError || error instanceof TypeError)
      throw new StartError('KVORUM_COMMAND_FAILED', error.message);
    throw error;
  } finally {
    client.close();
  }
}

/** Returns the data directories that the subcommand works on; undefined if it calls a server. Throws StartError. */
function dataDirsOf(
  verb: (typeof verbs)[number],
  given: readonly string[] | undefined,
  endpoints: string | undefined,
): readonly string[] | undefined {
  if (verb !== 'replace' && verb !== 'recover') {
    if (given !== undefined)
      throw invalidOption(`member ${verb} calls a running cluster; use --endpoints, not --data-dir`);
    return undefined;
  }
  if (endpoints !== undefined && (verb === 'recover' || given !== undefined)) {
    throw invalidOption(`member ${verb} cannot use --endpoints for a data directory; keep only --data-dir`);
  }
  if (given !== undefined || verb === 'recover') return given ?? [DEFAULT_DATA_DIR];
  const hasEndpoints = (endpoints ?? settingIn(process.env, 'ETCDCTL_ENDPOINTS')) !== undefined;
  return !hasEndpoints && existsSync(DEFAULT_DATA_DIR) ? [DEFAULT_DATA_DIR] : undefined;
}

async function add(
  client: EtcdClient,
  peerUrls: readonly string[] | undefined,
  learner: boolean,
  print: Printer,
): Promise<void> {
  const used = (await client.memberList()).flatMap(member => member.peerUrls);
  const { id } = await client.memberAdd(peerUrls ?? [freePeerUrl(used)], { learner });
  for (const untilMs = performance.now() + startTimeoutMs; performance.now() < untilMs; ) {
    const added = (await client.memberList()).find(member => member.id === id);
    if (added !== undefined && added.name !== '') return print.out(`added ${lineOf(added)}\n`);
    await new Promise(resolve => setTimeout(resolve, lookEveryMs));
  }
  throw new StartError(
    'KVORUM_MEMBER_NOT_RUNNING',
    `member ${id.toString(16)} is added, but nobody has started it; is the cluster a kvorum with --start-added-members?`,
  );
}

async function change(client: EtcdClient, verb: 'remove' | 'promote', id: bigint, print: Printer): Promise<void> {
  if (verb === 'remove') await client.memberRemove(id);
  else await client.memberPromote(id);
  print.out(`${verb}d ${id.toString(16)}\n`);
}

function idOf(text: string): bigint {
  if (!/^[0-9a-f]{1,16}$/i.test(text)) throw invalidOption(`${text} is not a member id; see kvorum member list`);
  return BigInt(`0x${text}`);
}

function lineOf({ id, name, clientUrls, isLearner }: Member): string {
  const state = name === '' ? 'unstarted' : `${name}  ${clientUrls.join(',')}`;
  return `${id.toString(16)}  ${state}${isLearner ? '  learner' : ''}`;
}
