/**
 * `kvorum member add|remove|promote|list|replace|recover`: lists and changes the members of a cluster.
 *
 *     kvorum member add --learner        adds a member, which the cluster or the user starts (add.ts)
 *     kvorum member promote ID           makes a learner that has caught up a voter
 *     kvorum member remove ID            stops the member and deletes its data
 *     kvorum member replace NAME         rebuilds the member from the others (rebuild.ts, like `recover`)
 *
 * Like `etcdctl member`, this is a thin client of any member's endpoint. Member IDs are hexadecimal. The output is
 * etcdctl's with -w, for `add NAME` and for `update`, and otherwise shorter. Nothing else depends on the format.
 */

import { existsSync } from 'node:fs';
import { DEFAULT_DATA_DIR } from '../../base/default-data-dir.js';
import { invalidOption } from '../../base/start-error.js';
import { EtcdError } from '../../client/client.js';
import { Method } from '../../wire/methods.js';
import { canonicalPeerUrls } from '../../wire/peer-urls.js';
import { decode, encode } from '../../wire/schema.js';
import type { FlagTable, FlagValues } from '../args/flag.js';
import { helpFlags, printHelp } from '../args/help.js';
import { oneOf, parseArguments, readVariable } from '../args/parse.js';
import { etcdctlConnectionFlags, findEtcdctlServer } from '../connect/etcdctl-server.js';
import { DEFAULT_ENDPOINTS, defaultDataDir } from '../connect/running-cluster.js';
import { accessFlags, connectTo, endpointsFlag, type Server } from '../connect/server.js';
import { parseFormat, reportError } from '../control/command.js';
import { ControlError, ExitCode } from '../control/errors.js';
import { isSerializable } from '../control/requests.js';
import { escapeOnTerminal } from '../terminal/escape.js';
import type { Printer } from '../terminal/printer.js';
import { createEtcdctlPrinter, createShortPrinter, formatStartVariables, type MemberPrinter } from './output.js';

const flags = {
  learner: { kind: 'boolean', help: 'add: add a non-voting member, to be promoted later' },
  'peer-urls': { kind: 'text', placeholder: 'URL,…', help: 'add, update: peer URLs of the member' },
  consistency: { kind: 'text', placeholder: 'l|s', help: 'list: linearizable (default) or serializable' },
  'write-out': {
    kind: 'text',
    short: 'w',
    placeholder: 'FORMAT',
    help: 'print as etcdctl: simple, fields, json, protobuf or table',
  },
  hex: { kind: 'boolean', variable: 'ETCDCTL_HEX', help: 'print IDs in hexadecimal in every format' },
  'data-dir': {
    kind: 'text',
    isRepeatable: true,
    placeholder: 'DIR',
    help: `the cluster's data directory (default ${DEFAULT_DATA_DIR})`,
  },
  ...endpointsFlag,
  ...helpFlags,
} as const satisfies FlagTable;

const help = {
  usage: [
    'member list',
    'member add [--learner]',
    'member add NAME --peer-urls URL,… [--learner]',
    'member update ID --peer-urls URL,…',
    'member promote|remove ID',
    'member replace NAME',
    'member recover [NAME…]',
  ],
  about:
    'Lists and changes the members of a running cluster. add starts the member, or prints what it needs to start. ' +
    'replace rebuilds a damaged member from the others, in a running or stopped cluster. ' +
    'recover is for a stopped cluster that has lost its quorum: it keeps the named members, by default the intact ones, and rebuilds the rest from them. ' +
    'If you name the only member of a cluster, it is rebuilt from its own readable files.',
  examples: ['kvorum member list', 'kvorum member remove 9e737febb6b99eee', 'kvorum member replace m2'],
  groups: { Flags: flags },
  rest: { Connection: etcdctlConnectionFlags, 'TLS and authentication': accessFlags },
};

/** These modules need parts of the server. */
const loadAdd = () => import('./add.js');
const loadRebuild = () => import('./rebuild.js');

const SUBCOMMANDS = ['list', 'add', 'promote', 'remove', 'update', 'replace', 'recover'] as const;

const ALL_FLAGS = { ...flags, ...accessFlags, ...etcdctlConnectionFlags };
/** Their requests are a MemberUpdateRequest or a part of it, and their responses have the fields of a list. */
const CHANGES = { remove: Method.MemberRemove, update: Method.MemberUpdate, promote: Method.MemberPromote } as const;
/** The default request timeout, after --dial-timeout. It lets the server's own timeout come first. */
const REQUEST_TIMEOUT_MS = 30_000;

interface Invocation {
  readonly subcommand: (typeof SUBCOMMANDS)[number];
  readonly words: readonly string[];
  readonly values: FlagValues<typeof ALL_FLAGS>;
  readonly print: Printer;
}

/** Runs a subcommand and returns its exit code. Rejects with StartError for a failure whose exit code is 1. */
export async function memberCommand(args: readonly string[], printer: Printer): Promise<number> {
  const print = escapeOnTerminal(printer);
  const { values, words: given } = parseArguments(args, ALL_FLAGS);
  if (printHelp(values, help, print)) return 0;
  const [name, ...words] = given;
  const subcommand = oneOf('member', SUBCOMMANDS, name);
  if (values['write-out'] !== undefined && (subcommand === 'replace' || subcommand === 'recover'))
    throw invalidOption(`member ${subcommand} has only one output format; remove -w`);
  try {
    await run({ subcommand, words, values, print });
    return 0;
  } catch (error) {
    if (error instanceof EtcdError || error instanceof ControlError) return reportError(error, print);
    throw error;
  }
}

async function run(invocation: Invocation): Promise<void> {
  const { subcommand, words, values, print } = invocation;
  const output = createPrinter(invocation);
  const { name, ID, peerUrls, linearizable } = parseRequest(invocation);
  const dataDirs = resolveDataDirs(invocation);
  if (subcommand === 'recover') return await (await loadRebuild()).recover(dataDirs as readonly string[], words, print);
  if (dataDirs !== undefined) return await (await loadRebuild()).replaceInDirectory(dataDirs, name, print);
  const { server, timeoutMs } = await findServer(invocation);
  using client = connectTo(server);
  const send = (method: Method, request: Uint8Array) => client.channel.unary(method, request, { timeoutMs });
  if (subcommand === 'replace') return await (await loadRebuild()).replaceAtServer(client, server, name, print);
  if (subcommand === 'list') {
    const response = await send(Method.MemberList, encode('etcdserverpb.MemberListRequest', { linearizable }));
    return output.list(decode('etcdserverpb.MemberListResponse', response));
  }
  if (subcommand !== 'add') {
    const request = encode('etcdserverpb.MemberUpdateRequest', { ID, peerURLs: peerUrls ?? [] });
    const response = await send(CHANGES[subcommand], request);
    return output.change(subcommand, ID, decode('etcdserverpb.MemberListResponse', response));
  }
  const { learner } = values;
  const add = async (peerURLs: readonly string[]) => {
    const request = encode('etcdserverpb.MemberAddRequest', { peerURLs, isLearner: learner });
    return decode('etcdserverpb.MemberAddResponse', await send(Method.MemberAdd, request));
  };
  if (words.length === 0)
    return await (await loadAdd()).addUnnamedMember(server, { peerUrls, learner }, add, output, print);
  const response = await add(peerUrls as string[]);
  output.add(response);
  const id = response.member?.ID;
  const members = response.members.map(each => ({ name: each.ID === id ? name : each.name, peerUrls: each.peerURLs }));
  output.variables(formatStartVariables(name, values['peer-urls'] as string, members));
}

/** Throws ControlError for an unknown format. */
function createPrinter({ subcommand, words, values, print }: Invocation): MemberPrinter {
  const hasShortOutput = subcommand !== 'update' && (subcommand !== 'add' || words.length === 0);
  if (hasShortOutput && values['write-out'] === undefined) return createShortPrinter(print);
  const format = values['write-out'] ?? (readVariable(process.env, 'ETCDCTL_WRITE_OUT') || 'simple');
  return createEtcdctlPrinter(print, parseFormat(format), values.hex);
}

/** Checks the words and flags before the cluster is found, so that their errors need none. Throws ControlError. */
function parseRequest({ subcommand, words, values }: Invocation) {
  const fail = (message: string): never => {
    throw new ControlError(ExitCode.BadArguments, message);
  };
  const [name = ''] = words;
  const takesName = subcommand === 'replace' || (subcommand === 'add' && words.length > 0);
  const argument = subcommand in CHANGES ? 'one ID' : takesName ? 'one NAME' : undefined;
  if (subcommand !== 'recover' && words.length !== (argument === undefined ? 0 : 1))
    fail(`member ${subcommand} takes ${argument ?? 'only flags'}; see kvorum member --help`);
  if (argument === 'one ID' && !/^[0-9a-f]{1,16}$/i.test(name))
    fail(`invalid member ID ${name}; see kvorum member list`);
  const takesUrls = subcommand === 'add' || subcommand === 'update';
  if (takesUrls && argument !== undefined && !values['peer-urls']) fail('member peer urls not provided');
  const peerUrls = takesUrls ? values['peer-urls']?.split(',') : undefined;
  // An etcd server stores the URLs of an update without checking them.
  if (peerUrls !== undefined && canonicalPeerUrls(peerUrls) === undefined)
    throw new ControlError(ExitCode.Error, `invalid --peer-urls ${peerUrls}; write each as http://HOST:PORT`);
  const linearizable = subcommand === 'list' && !isSerializable(values.consistency);
  return { name, ID: argument === 'one ID' ? BigInt(`0x${name}`) : 0n, peerUrls, linearizable };
}

/** Returns the connection settings, and the timeout of the subcommand's own request. Rejects with StartError. */
async function findServer({ subcommand, values }: Invocation): Promise<{ server: Server; timeoutMs: number }> {
  const defaultMs = (values['dial-timeout'] ?? 0) + REQUEST_TIMEOUT_MS;
  const timeoutMs = (values['command-timeout'] ?? defaultMs) || Number.POSITIVE_INFINITY;
  const commandMs = Number.isFinite(timeoutMs) ? timeoutMs : 0;
  const server = await findEtcdctlServer(
    { ...values, 'data-dir': values['data-dir'].at(-1), 'command-timeout': commandMs },
    // etcdctl has the other subcommands too.
    subcommand === 'replace' ? undefined : DEFAULT_ENDPOINTS,
  );
  return { server: { ...server, ...(commandMs > 0 && { timeoutMs }) }, timeoutMs };
}

/** Returns the data directories that the subcommand works on; undefined if it calls a server. Throws StartError. */
function resolveDataDirs({ subcommand, values }: Invocation): readonly string[] | undefined {
  const given = values['data-dir'];
  const endpoints = values.endpoints ?? values['discovery-srv'];
  if (subcommand !== 'replace' && subcommand !== 'recover') {
    if (given.length > 1) throw invalidOption(`member ${subcommand} takes one --data-dir`);
    return undefined;
  }
  if (endpoints !== undefined && (subcommand === 'recover' || given.length > 0)) {
    throw invalidOption(`member ${subcommand} cannot use --endpoints for a data directory; keep only --data-dir`);
  }
  if (given.length > 0) return given;
  if (subcommand === 'recover') return [defaultDataDir()];
  const hasEndpoints = (endpoints ?? readVariable(process.env, 'ETCDCTL_ENDPOINTS')) !== undefined;
  return !hasEndpoints && existsSync(defaultDataDir()) ? [defaultDataDir()] : undefined;
}
