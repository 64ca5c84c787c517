/** The two printers of `kvorum member`: its own short lines, and etcdctl's formats. */
import measureWidth from 'fast-string-width';
import { quote } from '../../base/escape.js';
import { formatGoTable } from '../../base/go-format.js';
import { encode, type Message } from '../../wire/schema.js';
import { ControlError, ExitCode } from '../control/errors.js';
import { toGoFields, toGoJson } from '../control/go-json.js';
import { EMPTY_HEADER, formatMemberHeader, type OutputFormat } from '../control/output.js';
import type { Printer } from '../terminal/printer.js';

type Member = Message<'etcdserverpb.Member'>;
/** The other responses of the service are this one without `member`. */
export type Response = Message<'etcdserverpb.MemberAddResponse'>;

/** Prints the responses of the Cluster service. Its methods throw ControlError for a format that lacks the response. */
export interface MemberPrinter {
  list(response: Response): void;
  add(response: Response): void;
  change(change: 'remove' | 'update' | 'promote', id: bigint, response: Response): void;
  /** Prints the result of {@link formatStartVariables}, unless the format is one for programs. */
  variables(text: string): void;
}

const HEADS = ['ID', 'STATUS', 'NAME', 'PEER ADDRS', 'CLIENT ADDRS', 'IS LEARNER'];
const CHANGES = {
  add: 'added to',
  addLearner: 'added as learner to',
  remove: 'removed from',
  update: 'updated in',
  promote: 'promoted in',
} as const;

export function createShortPrinter(print: Printer): MemberPrinter {
  return {
    list: ({ members }) => {
      for (const member of members) print.out(`${formatMember(member)}\n`);
    },
    add: ({ member }) => print.out(`added ${formatMember(member as Member)}\n`),
    change: (change, id) => print.out(`${CHANGES[change].split(' ')[0]} ${id.toString(16)}\n`),
    variables: text => print.out(`\n${text}`),
  };
}

export function createEtcdctlPrinter(print: Printer, format: OutputFormat, isHex: boolean): MemberPrinter {
  const printEncoded = (response: Response): void => {
    const name = response.member === undefined ? 'etcdserverpb.MemberListResponse' : 'etcdserverpb.MemberAddResponse';
    if (format === 'protobuf') return print.outBytes?.(encode(name, response));
    if (format !== 'json') throw new ControlError(ExitCode.BadFeature, `${format} not supported as output format`);
    const fields = toGoFields(name, response);
    print.out(`${toGoJson(isHex ? withHexIds(fields) : fields)}\n`);
  };
  const change = (kind: keyof typeof CHANGES, id: bigint, response: Response): void => {
    if (format !== 'simple') return printEncoded(response);
    const pad = (value = 0n): string => value.toString(16).padStart(16);
    print.out(`Member ${pad(id)} ${CHANGES[kind]} cluster ${pad(response.header?.cluster_id)}\n`);
  };
  return {
    list(response) {
      const { header = EMPTY_HEADER, members } = response;
      if (format === 'simple') print.out(members.map(member => `${toRow(member).join(', ')}\n`).join(''));
      else if (format === 'table') print.out(formatGoTable(HEADS, members.map(toRow), measureWidth));
      else if (format !== 'fields') printEncoded(response);
      else print.out(formatMemberHeader(header, isHex) + members.map(member => formatFields(member, isHex)).join(''));
    },
    add: response => change(response.member?.isLearner ? 'addLearner' : 'add', response.member?.ID ?? 0n, response),
    change,
    variables(text) {
      if (format === 'simple') print.out(`\n${text}`);
    },
  };
}

/** Formats a line of the short member list. */
function formatMember({ ID, name, clientURLs, isLearner }: Member): string {
  const state = name === '' ? 'unstarted' : `${name}  ${clientURLs.join(',')}`;
  return `${ID.toString(16)}  ${state}${isLearner ? '  learner' : ''}`;
}

/** Formats the variables with which the added member `name` starts. `members` includes it, and `more` lacks `ETCD_`. */
export function formatStartVariables(
  name: string,
  peerUrls: string,
  members: readonly { readonly name: string; readonly peerUrls: readonly string[] }[],
  more: Readonly<Record<string, string>> = {},
): string {
  const variables = {
    NAME: name,
    INITIAL_CLUSTER: members.flatMap(member => member.peerUrls.map(url => `${member.name}=${url}`)).join(),
    INITIAL_ADVERTISE_PEER_URLS: peerUrls,
    INITIAL_CLUSTER_STATE: 'existing',
    ...more,
  };
  return Object.entries(variables)
    .map(([key, value]) => `ETCD_${key}=${quoteText(value)}\n`)
    .join('');
}

function withHexIds(value: unknown, name = ''): unknown {
  if (Array.isArray(value)) return value.map(item => withHexIds(item));
  if (value instanceof Map) return new Map([...value].map(([key, item]) => [key, withHexIds(item, key)]));
  return typeof value === 'bigint' && /id$/i.test(name) ? value.toString(16) : value;
}

function toRow({ ID, name, peerURLs, clientURLs, isLearner }: Member): string[] {
  return [
    ID.toString(16),
    name === '' ? 'unstarted' : 'started',
    name,
    peerURLs.join(),
    clientURLs.join(),
    String(isLearner),
  ];
}

function formatFields({ ID, name, peerURLs, clientURLs, isLearner }: Member, isHex: boolean): string {
  const lines = [
    `"ID" : ${ID.toString(isHex ? 16 : 10)}`,
    `"Name" : ${quoteText(name)}`,
    ...peerURLs.map(url => `"PeerURL" : ${quoteText(url)}`),
    ...clientURLs.map(url => `"ClientURL" : ${quoteText(url)}`),
    `"IsLearner" : ${isLearner}`,
  ];
  return `${lines.join('\n')}\n\n`;
}

function quoteText(text: string): string {
  return quote(Buffer.from(text));
}
