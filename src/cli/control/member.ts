/** `kvorum member` with etcdctl's words, output and exit codes. member/command.ts decides when these apply. */

import { Method } from '../../wire/methods.js';
import { canonicalPeerUrls } from '../../wire/peer-urls.js';
import { decode, encode } from '../../wire/schema.js';
import type { FlagTable } from '../args/flag.js';
import { oneOf } from '../args/parse.js';
import type { Invocation, Subcommand } from './command.js';
import { ControlError, ExitCode } from './errors.js';
import { formatStartVariables, printMemberChange, printMemberList } from './member-output.js';
import { isSerializable } from './requests.js';

export const memberFlags = {
  learner: { kind: 'boolean', help: 'add: add a non-voting member, to be promoted later' },
  'peer-urls': { kind: 'text', placeholder: 'URL,…', help: 'add, update: peer URLs of the member' },
  consistency: { kind: 'text', placeholder: 'l|s', help: 'list: linearizable (default) or serializable' },
} as const satisfies FlagTable;

type MemberInvocation = Invocation<typeof memberFlags>;

/** Their requests are a MemberUpdateRequest or a part of it, and their responses have the fields of a list. */
const CHANGES = {
  remove: [Method.MemberRemove, 'removed from'],
  update: [Method.MemberUpdate, 'updated in'],
  promote: [Method.MemberPromote, 'promoted in'],
} as const;

export const memberSubcommand: Subcommand<typeof memberFlags> = {
  usage: 'member list | add NAME | remove ID | update ID | promote ID',
  about: 'Lists and changes the members of a cluster.',
  examples: [],
  flags: memberFlags,
  async run(invocation) {
    const [first, ...words] = invocation.words;
    const action = oneOf('member', ['list', 'add', 'remove', 'update', 'promote'], first);
    if (words.length !== (action === 'list' ? 0 : 1)) {
      const expected = action === 'list' ? 'no argument' : action === 'add' ? 'one member name' : 'one member ID';
      throw new ControlError(ExitCode.BadArguments, `member ${action} command needs ${expected}`);
    }
    if (action === 'list') await list(invocation);
    else if (action === 'add') await add(invocation, words[0] as string);
    else await change(invocation, action, words[0] as string);
    return 0;
  },
};

/** Parses a hexadecimal member ID. Returns undefined if it is invalid. */
export function parseMemberId(text: string): bigint | undefined {
  return /^[0-9a-f]{1,16}$/i.test(text) ? BigInt(`0x${text}`) : undefined;
}

async function list(invocation: MemberInvocation): Promise<void> {
  const request = encode('etcdserverpb.MemberListRequest', {
    linearizable: !isSerializable(invocation.values.consistency),
  });
  const response = await send(invocation, Method.MemberList, request);
  printMemberList(invocation, decode('etcdserverpb.MemberListResponse', response));
}

async function add(invocation: MemberInvocation, name: string): Promise<void> {
  const { values, output, print } = invocation;
  const peerURLs = requirePeerUrls(invocation);
  const request = encode('etcdserverpb.MemberAddRequest', { peerURLs, isLearner: values.learner });
  const response = decode('etcdserverpb.MemberAddResponse', await send(invocation, Method.MemberAdd, request));
  printMemberChange(
    invocation,
    response,
    response.member?.ID ?? 0n,
    values.learner ? 'added as learner to' : 'added to',
  );
  if (output.style.format !== 'simple') return;
  const members = response.members.map(each => ({
    name: each.ID === response.member?.ID ? name : each.name,
    peerUrls: each.peerURLs,
  }));
  print.out(`\n${formatStartVariables(name, peerURLs.join(), members)}`);
}

async function change(invocation: MemberInvocation, action: keyof typeof CHANGES, word: string): Promise<void> {
  const ID = parseMemberId(word);
  if (ID === undefined)
    throw new ControlError(ExitCode.BadArguments, `bad member ID arg (${word}), expecting ID in Hex`);
  const [method, description] = CHANGES[action];
  const peerURLs = action === 'update' ? requirePeerUrls(invocation) : [];
  const response = await send(invocation, method, encode('etcdserverpb.MemberUpdateRequest', { ID, peerURLs }));
  printMemberChange(invocation, decode('etcdserverpb.MemberListResponse', response), ID, description);
}

/** An etcd server stores the URLs of an update without checking them, so its clients must. Throws ControlError. */
function requirePeerUrls({ values: { 'peer-urls': text } }: MemberInvocation): string[] {
  if (!text) throw new ControlError(ExitCode.BadArguments, 'member peer urls not provided');
  const urls = text.split(',');
  if (canonicalPeerUrls(urls) !== undefined) return urls;
  throw new ControlError(ExitCode.Error, `invalid --peer-urls ${text}; write each as http://HOST:PORT`);
}

async function send({ connect, callOptions }: MemberInvocation, method: Method, request: Uint8Array) {
  return await (await connect()).channel.unary(method, request, callOptions);
}
