/** A range response whose keys stay encoded until they are printed. Decoded, small keys take ten times the memory. */
import { ProtoReader } from '../../base/proto.js';
import { decode, type Message } from '../../wire/schema.js';

const KVS_FIELD = 2;
const PAGE_BYTES = 64 * 1024;

export interface PagedRange extends Omit<Message<'etcdserverpb.RangeResponse'>, 'kvs'> {
  /** The keys in their order, as encoded responses that have no other field. No page is empty. */
  readonly pages: readonly Uint8Array[];
}

/** Merges encoded RangeResponse messages, such as the chunks of a stream. The pages share their memory. */
export function toPagedRange(responses: readonly Uint8Array[]): PagedRange {
  const pages: Uint8Array[] = [];
  const otherFields: Uint8Array[] = [];
  for (const response of responses) {
    const reader = new ProtoReader(response);
    let pageStart = 0;
    const endPage = (end: number): void => {
      if (end > pageStart) pages.push(response.subarray(pageStart, end));
      pageStart = reader.offset;
    };
    while (reader.more()) {
      const start = reader.offset;
      const tag = reader.tag();
      // Only the end of the field matters here. Its bytes are kept, and decoded later.
      reader.skip(tag);
      if (tag >>> 3 !== KVS_FIELD) {
        otherFields.push(response.subarray(start, reader.offset));
        endPage(start);
      } else if (reader.offset - pageStart >= PAGE_BYTES) endPage(reader.offset);
    }
    endPage(reader.offset);
  }
  const { kvs: _, ...rest } = decode('etcdserverpb.RangeResponse', Buffer.concat(otherFields));
  return { ...rest, pages };
}

/** Returns the keys of a page. */
export function decodePage(page: Uint8Array): readonly Message<'mvccpb.KeyValue'>[] {
  return decode('etcdserverpb.RangeResponse', page).kvs;
}
