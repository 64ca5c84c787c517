/**
 * Decodes the fields of a WatchResponse that a benchmark needs, in place and without allocating an object per event.
 *
 * Fields may come in any order, as protobuf allows, so the watch id may follow the events. For each event it reads the
 * revision and the first four bytes of the value, which contain the number of the put.
 */
import { ProtoReader } from '../base/proto.js';

const Tag = { WatchId: 0x10, Created: 0x18, Canceled: 0x20, Event: 0x5a } as const;
const EventTag = { KeyValue: 0x12 } as const;
const KeyValueTag = { ModRevision: 0x18, Value: 0x2a } as const;

export class WatchResponseReader {
  watchId = 0;
  created = false;
  canceled = false;
  events = 0;
  /** The revisions and put numbers of the events, in order. Only the first `events` elements are valid. */
  readonly revisions: number[] = [];
  readonly numbers: number[] = [];

  /** Decodes bytes[start, end). The properties describe this response until the next call. */
  read(bytes: Buffer, start: number, end: number): void {
    const reader = new ProtoReader(bytes, start, end);
    this.watchId = 0;
    this.created = false;
    this.canceled = false;
    this.events = 0;
    while (reader.more()) {
      const tag = reader.tag();
      if (tag === Tag.Event) this.#readEvent(reader, bytes);
      else if (tag === Tag.WatchId) this.watchId = reader.int64();
      else if (tag === Tag.Created) this.created = reader.bool();
      else if (tag === Tag.Canceled) this.canceled = reader.bool();
      else reader.skip(tag);
    }
  }

  #readEvent(reader: ProtoReader, bytes: Buffer): void {
    const outerEnd = reader.enter();
    while (reader.more()) {
      const tag = reader.tag();
      if (tag === EventTag.KeyValue) this.#readKeyValue(reader, bytes);
      else reader.skip(tag);
    }
    reader.leave(outerEnd);
  }

  #readKeyValue(reader: ProtoReader, bytes: Buffer): void {
    const outerEnd = reader.enter();
    let number = -1;
    let revision = 0;
    while (reader.more()) {
      const tag = reader.tag();
      if (tag === KeyValueTag.Value) number = readPutNumber(reader, bytes);
      else if (tag === KeyValueTag.ModRevision) revision = reader.int64();
      else reader.skip(tag);
    }
    reader.leave(outerEnd);
    this.revisions[this.events] = revision;
    this.numbers[this.events] = number;
    this.events++;
  }
}

/** Reads the first four bytes of a value without creating a view of it. Returns -1 for a shorter value. */
function readPutNumber(reader: ProtoReader, bytes: Buffer): number {
  const outerEnd = reader.enter();
  const start = reader.offset;
  const end = reader.skipRest();
  reader.leave(outerEnd);
  return end - start >= 4 ? bytes.readUInt32BE(start) : -1;
}
