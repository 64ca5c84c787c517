/**
 * Prints responses in etcdctl's formats: `simple`, `fields` (one value per line), `json` (as Go encodes it) and
 * `protobuf` (the raw message). None of these subcommands supports `table`; as in etcdctl, that error follows the
 * request.
 */
import { utf8Decode } from '../../base/bytes.js';
import { escapeAllBytes, quote } from '../../base/escape.js';
import { decode, encode, enums, type Message, type MessageInput, type MessageName } from '../../wire/schema.js';
import type { Printer } from '../terminal/printer.js';
import { ControlError, ExitCode } from './errors.js';
import { keyValueToGoJson, toGoFields, toGoJson } from './go-json.js';
import { decodePage, type PagedRange } from './paged-range.js';

export const OUTPUT_FORMATS = ['simple', 'fields', 'json', 'protobuf', 'table'] as const;
/** `yaml` is kvorum's own; decoded-output.ts prints it. */
export type OutputFormat = (typeof OUTPUT_FORMATS)[number] | 'yaml';

export interface OutputStyle {
  readonly format: OutputFormat;
  /** Whether the `simple` format prints bytes as `\x66\x6f`. */
  readonly isHex: boolean;
  /** Whether the `simple` format omits the keys. */
  readonly isValueOnly: boolean;
  /** Whether the `simple` format shows Kubernetes objects as YAML, for a reader at a terminal. */
  readonly decodesObjects: boolean;
}

type KeyValue = Message<'mvccpb.KeyValue'>;
type Header = Message<'etcdserverpb.ResponseHeader'>;
type Range = Message<'etcdserverpb.RangeResponse'>;
type Put = Message<'etcdserverpb.PutResponse'>;
type Delete = Message<'etcdserverpb.DeleteRangeResponse'>;

/** One response of a watch. */
export interface WatchResponse {
  readonly header: Header;
  readonly events: readonly { readonly isDelete: boolean; readonly kv: KeyValue; readonly previous?: KeyValue }[];
}

export const EMPTY_HEADER: Header = { cluster_id: 0n, member_id: 0n, revision: 0n, raft_term: 0n };

/** Formats a header without a revision in the `fields` format. */
export function formatMemberHeader({ cluster_id, member_id, raft_term }: Header, isHex: boolean): string {
  const [cluster, member] = [cluster_id, member_id].map(id => id.toString(isHex ? 16 : 10));
  return `"ClusterID" : ${cluster}\n"MemberID" : ${member}\n"RaftTerm" : ${raft_term}\n`;
}

export class Output {
  readonly style: OutputStyle;
  readonly #print: Printer;

  constructor(print: Printer, style: OutputStyle) {
    this.#print = print;
    this.style = style;
  }

  range(response: Range): void {
    if (this.#printEncoded('etcdserverpb.RangeResponse', response)) return;
    const range = { ...response, pages: [] };
    this.startRange(range);
    this.#keyValues('', response.kvs);
    this.endRange(range);
  }

  /** Prints what precedes the keys of a range. `rangePage` for each page and `endRange` must follow. */
  startRange(range: PagedRange): void {
    const { header } = range;
    if (this.#printProtobuf('etcdserverpb.RangeResponse', header === undefined ? {} : { header })) return;
    if (this.style.format === 'json') this.#print.out(splitRangeJson(range)[0]);
    else if (this.style.format === 'fields') this.#header(header);
  }

  rangePage(page: Uint8Array, isFirst: boolean): void {
    if (this.style.format === 'protobuf') return this.#print.outBytes?.(page);
    const kvs = decodePage(page);
    if (this.style.format !== 'json') return this.#keyValues('', kvs);
    this.#print.out((isFirst ? '' : ',') + kvs.map(keyValueToGoJson).join(','));
  }

  endRange(range: PagedRange): void {
    const { more, count } = range;
    if (this.#printProtobuf('etcdserverpb.RangeResponse', { more, count })) return;
    if (this.style.format === 'json') this.#line(splitRangeJson(range)[1]);
    else if (this.style.format === 'fields') this.#line(`"More" : ${more}\n"Count" : ${count}`);
  }

  put(response: Put): void {
    if (this.#printEncoded('etcdserverpb.PutResponse', response)) return;
    if (this.style.format === 'simple') this.#line('OK');
    else this.#header(response.header);
    this.#keyValues('Prev', response.prev_kv === undefined ? [] : [response.prev_kv]);
  }

  delete(response: Delete): void {
    if (this.#printEncoded('etcdserverpb.DeleteRangeResponse', response)) return;
    if (this.style.format === 'fields') this.#header(response.header);
    this.#line(this.style.format === 'simple' ? String(response.deleted) : `"Deleted" : ${response.deleted}`);
    this.#keyValues('Prev', response.prev_kvs);
  }

  txn(response: Message<'etcdserverpb.TxnResponse'>): void {
    if (this.#printEncoded('etcdserverpb.TxnResponse', response)) return;
    const isSimple = this.style.format === 'simple';
    if (!isSimple) this.#header(response.header);
    const outcome = response.succeeded ? 'SUCCESS' : 'FAILURE';
    this.#line(isSimple ? outcome : `"Succeeded" : ${response.succeeded}`);
    for (const result of response.responses) {
      if (isSimple) this.#line('');
      if (result.response_range !== undefined) this.range(result.response_range);
      if (result.response_put !== undefined) this.put(result.response_put);
      if (result.response_delete_range !== undefined) this.delete(result.response_delete_range);
    }
  }

  watch({ header, events }: WatchResponse): void {
    if (this.style.format === 'json') {
      const shown = events.map(({ isDelete, kv, previous }) => {
        const members = new Map<string, unknown>(isDelete ? [['type', 1]] : []);
        members.set('kv', toGoFields('mvccpb.KeyValue', kv));
        if (previous !== undefined) members.set('prev_kv', toGoFields('mvccpb.KeyValue', previous));
        return members;
      });
      return this.#watchJson(header, events.length === 0 ? null : shown);
    }
    const messages = events.map(({ isDelete, kv, previous }) => ({ type: isDelete ? 1 : 0, kv, prev_kv: previous }));
    if (this.#printProtobuf('etcdserverpb.WatchResponse', { header, events: messages })) return;
    const isSimple = this.style.format === 'simple';
    if (!isSimple) this.#header(header);
    else if (events.length === 0) this.#line(`progress notify: ${header.revision}`);
    for (const { isDelete, kv, previous } of events) {
      const type = isDelete ? 'DELETE' : 'PUT';
      this.#line(isSimple ? type : `"Type" : ${type}`);
      this.#keyValues('Prev', previous === undefined ? [] : [previous]);
      this.#keyValues('', [kv]);
    }
  }

  /** Prints the last response of a watch that the server has canceled. Its header has no revision. */
  watchCanceled(compactRevision: number, header = EMPTY_HEADER): void {
    if (this.style.format === 'json') this.#watchJson(header, null, compactRevision);
    else if (this.style.format === 'fields') this.#print.out(formatMemberHeader(header, this.style.isHex));
    else
      this.#printProtobuf('etcdserverpb.WatchResponse', { header, canceled: true, compact_revision: compactRevision });
  }

  /** `compactRevision` is defined if the watch was canceled. */
  #watchJson(header: Header, events: unknown, compactRevision?: number): void {
    const response = {
      Header: toGoFields('etcdserverpb.ResponseHeader', header),
      Events: events,
      CompactRevision: compactRevision ?? 0,
      Canceled: compactRevision !== undefined,
      Created: false,
      CancelReason: '',
    };
    this.#line(toGoJson(new Map(Object.entries(response))));
  }

  /** Prints a lease response: `line` in the `simple` format, otherwise the header followed by `values`. */
  lease(line: string, header: Header | undefined, values: readonly (readonly [string, unknown])[]): void {
    if (this.style.format === 'simple') return this.#line(line);
    if (this.style.format === 'json') {
      const members = toGoFields('etcdserverpb.ResponseHeader', header ?? EMPTY_HEADER);
      return this.#line(toGoJson(new Map([...members, ...values])));
    }
    // etcdctl's protobuf output has only the header.
    if (this.#printProtobuf('etcdserverpb.ResponseHeader', header ?? EMPTY_HEADER)) return;
    this.#header(header);
    for (const [name, value] of values) this.#line(`"${name}" : ${value}`);
  }

  timeToLive(
    line: string,
    header: Header | undefined,
    { id, ttl, grantedTtl, keys }: { id: bigint; ttl: bigint; grantedTtl: bigint; keys: readonly Uint8Array[] },
  ): void {
    if (this.style.format === 'json') {
      const shownKeys = keys.length === 0 ? null : keys;
      return this.lease(line, header, [
        ['id', id],
        ['ttl', ttl],
        ['granted-ttl', grantedTtl],
        ['keys', shownKeys],
      ]);
    }
    this.lease(line, header, [
      ['ID', id],
      ['TTL', ttl],
      ['GrantedTTL', grantedTtl],
    ]);
    if (this.style.format === 'fields') for (const key of keys) this.#line(`"Key" : ${quote(key)}`);
  }

  leases(header: Header | undefined, ids: readonly bigint[]): void {
    const hex = (id: bigint): string => BigInt.asUintN(64, id).toString(16).padStart(16, '0');
    if (this.style.format === 'json') {
      return this.lease('', header, [['leases', ids.map(id => new Map([['id', id]]))]]);
    }
    this.lease(
      [`found ${ids.length} leases`, ...ids.map(hex)].join('\n'),
      header,
      ids.map(id => ['ID', id]),
    );
  }

  alarms(response: Message<'etcdserverpb.AlarmResponse'>): void {
    if (this.#printEncoded('etcdserverpb.AlarmResponse', response)) return;
    if (this.style.format === 'fields') this.#header(response.header);
    for (const { memberID, alarm } of response.alarms) {
      const type = Object.entries(enums['etcdserverpb.AlarmType']).find(([, number]) => number === alarm)?.[0] ?? alarm;
      const isSimple = this.style.format === 'simple';
      this.#line(
        isSimple ? `memberID:${memberID} alarm:${type} ` : `"MemberID" : ${memberID}\n"AlarmType" : ${type}\n`,
      );
    }
  }

  /** Prints a response that has only a header. */
  done(line: string, header: Header | undefined): void {
    if (this.style.format === 'simple') return this.#line(line);
    if (this.style.format === 'fields') return this.#header(header);
    if (this.#printProtobuf('etcdserverpb.LeaseRevokeResponse', header === undefined ? {} : { header })) return;
    const members = toGoFields('etcdserverpb.ResponseHeader', header ?? EMPTY_HEADER);
    this.#line(toGoJson(new Map([['header', members]])));
  }

  /** Prints the message in the `json` or `protobuf` format. Returns false for the formats that print field by field. */
  #printEncoded<Name extends MessageName>(name: Name, message: Message<Name>): boolean {
    if (this.style.format !== 'json') return this.#printProtobuf(name as MessageName, message);
    this.#line(toGoJson(toGoFields(name, message)));
    return true;
  }

  #printProtobuf<Name extends MessageName>(name: Name, message: MessageInput<Name>): boolean {
    const { format } = this.style;
    if (format === 'table') throw new ControlError(ExitCode.BadFeature, 'table not supported as output format');
    if (format === 'protobuf') this.#print.outBytes?.(encode(name, message));
    return format === 'protobuf';
  }

  /** `prefix` precedes the name of each field. */
  #keyValues(prefix: '' | 'Prev', kvs: readonly KeyValue[]): void {
    for (const kv of kvs) {
      if (this.style.format === 'simple') this.#pair(kv);
      else this.#fields(prefix, kv);
    }
  }

  #pair({ key, value }: KeyValue): void {
    if (!this.style.isValueOnly) this.#bytes(key);
    this.#bytes(value);
  }

  /** Prints bytes unchanged, because a value may not be valid UTF-8. */
  #bytes(bytes: Uint8Array): void {
    if (this.style.isHex) return this.#line(escapeAllBytes(bytes));
    // A terminal shows the line breaks of text, but not those of binary data.
    const text = this.#print.isTerminal ? utf8Decode(bytes) : undefined;
    if (text !== undefined) return this.#line(text);
    this.#print.outBytes?.(bytes);
    this.#line('');
  }

  #header({ cluster_id, member_id, revision, raft_term }: Header = EMPTY_HEADER): void {
    this.#line(`"ClusterID" : ${cluster_id}`);
    this.#line(`"MemberID" : ${member_id}`);
    this.#line(`"Revision" : ${revision}`);
    this.#line(`"RaftTerm" : ${raft_term}`);
  }

  #fields(prefix: string, kv: KeyValue): void {
    this.#line(
      `"${prefix}Key" : ${quote(kv.key)}\n` +
        `"${prefix}CreateRevision" : ${kv.create_revision}\n` +
        `"${prefix}ModRevision" : ${kv.mod_revision}\n` +
        `"${prefix}Version" : ${kv.version}\n` +
        `"${prefix}Value" : ${quote(kv.value)}\n` +
        `"${prefix}Lease" : ${kv.lease}`,
    );
  }

  #line(text: string): void {
    this.#print.out(`${text}\n`);
  }
}

/** Returns the JSON of a range before its first key and after its last one. */
function splitRangeJson({ pages, ...rest }: PagedRange): readonly [start: string, end: string] {
  // A key without fields marks the place in the only list.
  const kvs = pages.length === 0 ? [] : [decode('mvccpb.KeyValue', new Uint8Array(0))];
  const json = toGoJson(toGoFields('etcdserverpb.RangeResponse', { ...rest, kvs }));
  const [start = '', end = ''] = json.split(/(?<=\[)\{\}/);
  return [start, end];
}
