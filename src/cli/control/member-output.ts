/** Prints the responses of the Cluster service in etcdctl's formats. */
import { quote } from '../../base/escape.js';
import { formatGoTable } from '../../base/go-format.js';
import { encode, type Message } from '../../wire/schema.js';
import type { Invocation } from './command.js';
import { ControlError, ExitCode } from './errors.js';
import { toGoFields, toGoJson } from './go-json.js';
import { EMPTY_HEADER, formatMemberHeader } from './output.js';

type Member = Message<'etcdserverpb.Member'>;
/** The other responses of the service are this one without `member`. */
type Response = Message<'etcdserverpb.MemberAddResponse'>;

const HEADS = ['ID', 'STATUS', 'NAME', 'PEER ADDRS', 'CLIENT ADDRS', 'IS LEARNER'];

export function printMemberList(invocation: Invocation, response: Response): void {
  const { print, output } = invocation;
  const { format, isHex } = output.style;
  const { header = EMPTY_HEADER, members } = response;
  if (format === 'simple') print.out(members.map(member => `${toRow(member).join(', ')}\n`).join(''));
  else if (format === 'table') print.out(formatGoTable(HEADS, members.map(toRow)));
  else if (format !== 'fields') printEncoded(invocation, response);
  else print.out(formatMemberHeader(header, isHex) + members.map(member => formatFields(member, isHex)).join(''));
}

/** Prints the response to a change, which `action` describes, as in `removed from`. Throws ControlError. */
export function printMemberChange(invocation: Invocation, response: Response, id: bigint, action: string): void {
  const { format } = invocation.output.style;
  const { header = EMPTY_HEADER } = response;
  const pad = (value: bigint): string => value.toString(16).padStart(16);
  if (format === 'simple') invocation.print.out(`Member ${pad(id)} ${action} cluster ${pad(header.cluster_id)}\n`);
  else printEncoded(invocation, response);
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

function printEncoded({ print, output }: Invocation, response: Response): void {
  const { format, isHex } = output.style;
  const name = response.member === undefined ? 'etcdserverpb.MemberListResponse' : 'etcdserverpb.MemberAddResponse';
  if (format === 'protobuf') return print.outBytes?.(encode(name, response));
  if (format !== 'json') throw new ControlError(ExitCode.BadFeature, `${format} not supported as output format`);
  const fields = toGoFields(name, response);
  print.out(`${toGoJson(isHex ? withHexIds(fields) : fields)}\n`);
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
