/**
 * `kvorum member add|remove|promote|list|replace|recover`: lists and changes the members of a cluster.
 *
 *     kvorum member add --learner        adds a member, which the cluster or the user starts (add.ts)
 *     kvorum member promote ID           makes a learner that has caught up a voter
 *     kvorum member remove ID            stops the member and deletes its data
 *     kvorum member replace NAME         rebuilds the member from the others (rebuild.ts, like `recover`)
 *
 * Like `etcdctl member`, this is a thin client of any member's endpoint. Member IDs are hexadecimal. Scripts may rely
 * on the output of these forms, so only etcdctl's other forms print as it does: -w, `add NAME` and `update`.
 */

import { existsSync } from 'node:fs';
import { invalidOption, StartError } from '../../base/start-error.js';
import { type EtcdClient, EtcdError } from '../../client/client.js';
import type { FlagTable } from '../args/flag.js';
import { helpFlags, printHelp } from '../args/help.js';
import { oneOf, parseArguments, readVariable } from '../args/parse.js';
import { etcdctlConnectionFlags, findEtcdctlServer } from '../connect/etcdctl-server.js';
import { DEFAULT_DATA_DIR, DEFAULT_ENDPOINTS, defaultDataDir } from '../connect/running-cluster.js';
import { accessFlags, connectTo, endpointsFlag } from '../connect/server.js';
import { runSubcommand } from '../control/command.js';
import { ControlError } from '../control/errors.js';
import { memberFlags, memberSubcommand, parseMemberId } from '../control/member.js';
import { isSerializable } from '../control/requests.js';
import { escapeOnTerminal } from '../terminal/escape.js';
import type { Printer } from '../terminal/printer.js';
import { addMember, formatMember } from './add.js';
import { recover, replaceAtServer, replaceInDirectory } from './rebuild.js';

const flags = {
  ...memberFlags,
  'write-out': {
    kind: 'text',
    short: 'w',
    placeholder: 'FORMAT',
    help: 'print as etcdctl: simple, fields, json, protobuf or table',
  },
  hex: { kind: 'boolean', help: 'print IDs in hexadecimal in every format' },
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
    'recover is for a stopped cluster that has lost its quorum: it keeps the named members, by default the intact ones, and rebuilds the rest from them.',
  examples: ['kvorum member list', 'kvorum member remove 9e737febb6b99eee', 'kvorum member replace m2'],
  groups: { Flags: flags },
  rest: { Connection: etcdctlConnectionFlags, 'TLS and authentication': accessFlags },
};

const SUBCOMMANDS = ['list', 'add', 'promote', 'remove', 'update', 'replace', 'recover'] as const;

/** Runs a subcommand and returns its exit code. Rejects with StartError for invalid arguments or a failed request. */
export async function memberCommand(args: readonly string[], printer: Printer): Promise<number> {
  const print = escapeOnTerminal(printer);
  const { values, words } = parseArguments(args, { ...flags, ...accessFlags, ...etcdctlConnectionFlags });
  const [name, ...ids] = words;
  if (printHelp(values, help, print)) return 0;
  const subcommand = oneOf('member', SUBCOMMANDS, name);
  if (values['write-out'] !== undefined || subcommand === 'update' || (subcommand === 'add' && ids.length > 0)) {
    if (subcommand === 'replace' || subcommand === 'recover')
      throw invalidOption(`member ${subcommand} has only one output format; remove -w`);
    return await runSubcommand(memberSubcommand, args, printer);
  }
  const argument = { list: undefined, add: undefined, promote: 'ID', remove: 'ID', replace: 'NAME', recover: 'NAME' }[
    subcommand
  ];
  if (subcommand !== 'recover' && ids.length !== (argument === undefined ? 0 : 1)) {
    throw invalidOption(
      `member ${subcommand} takes ${argument ? `one ${argument}; see kvorum member list` : 'only flags'}`,
    );
  }
  const id = argument === 'ID' ? parseMemberId(ids[0] as string) : undefined;
  if (argument === 'ID' && id === undefined) throw invalidOption(`invalid member ID ${ids[0]}; see kvorum member list`);
  const dataDirs = resolveDataDirs(subcommand, values['data-dir'], values.endpoints ?? values['discovery-srv']);
  if (dataDirs !== undefined) {
    await (subcommand === 'recover'
      ? recover(dataDirs, ids, print)
      : replaceInDirectory(dataDirs, ids[0] as string, print));
    return 0;
  }
  const server = await findEtcdctlServer({ ...values, 'data-dir': values['data-dir'][0] }, DEFAULT_ENDPOINTS);
  const timeoutMs = values['command-timeout'];
  const client = connectTo({ ...server, ...(timeoutMs && { timeoutMs }) });
  try {
    if (subcommand === 'add')
      await addMember(client, server, { peerUrls: values['peer-urls']?.split(','), learner: values.learner }, print);
    else if (subcommand === 'list')
      for (const member of await client.memberList({ serializable: isSerializable(values.consistency) }))
        print.out(`${formatMember(member)}\n`);
    else if (subcommand === 'replace') await replaceAtServer(client, server, ids[0] as string, print);
    else if (subcommand !== 'recover') await change(client, subcommand, id as bigint, print);
    return 0;
  } catch (error) {
    if (error instanceof EtcdError || error instanceof ControlError || error instanceof TypeError)
      throw new StartError('KVORUM_COMMAND_FAILED', error.message);
    throw error;
  } finally {
    client.close();
  }
}

/** Returns the data directories that the subcommand works on; undefined if it calls a server. Throws StartError. */
function resolveDataDirs(
  subcommand: (typeof SUBCOMMANDS)[number],
  given: readonly string[],
  endpoints: string | undefined,
): readonly string[] | undefined {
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

async function change(client: EtcdClient, subcommand: 'remove' | 'promote', id: bigint, print: Printer): Promise<void> {
  if (subcommand === 'remove') await client.memberRemove(id);
  else await client.memberPromote(id);
  print.out(`${subcommand}d ${id.toString(16)}\n`);
}
