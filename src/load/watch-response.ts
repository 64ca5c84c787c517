/**
 * Decodes the fields of a WatchResponse that a benchmark needs, in place and without allocating an object per event.
 *
 * Fields may come in any order, as protobuf allows, so the watch id may follow the events. For each event it reads the
 * revision and the first four bytes of the value, which contain the number of the put.
 *
 * ProtoReader checks every length and would take twice as long for each event, which limits a benchmark of fan-out.
 */
const Tag = { WatchId: 0x10, Created: 0x18, Canceled: 0x20, Event: 0x5a } as const;
const EventTag = { KeyValue: 0x12 } as const;
const KeyValueTag = { ModRevision: 0x18, Value: 0x2a } as const;
const WireType = { Varint: 0, Bytes: 2 } as const;

export class WatchResponseReader {
  watchId = 0;
  created = false;
  canceled = false;
  events = 0;
  /** The revisions and put numbers of the events, in order. Only the first `events` elements are valid. */
  readonly revisions: number[] = [];
  readonly numbers: number[] = [];
  #bytes: Buffer = Buffer.alloc(0);
  #position = 0;

  /** Decodes bytes[start, end). The properties describe this response until the next call. */
  read(bytes: Buffer, start: number, end: number): void {
    this.#bytes = bytes;
    this.#position = start;
    this.watchId = 0;
    this.created = false;
    this.canceled = false;
    this.events = 0;
    while (this.#position < end) {
      const tag = this.#readVarint();
      if (tag === Tag.Event) this.#readEvent();
      else if (tag === Tag.WatchId) this.watchId = this.#readVarint();
      else if (tag === Tag.Created) this.created = this.#readVarint() === 1;
      else if (tag === Tag.Canceled) this.canceled = this.#readVarint() === 1;
      else this.#skip(tag);
    }
  }

  #readEvent(): void {
    const end = this.#readVarint() + this.#position;
    while (this.#position < end) {
      const tag = this.#readVarint();
      if (tag === EventTag.KeyValue) this.#readKeyValue();
      else this.#skip(tag);
    }
  }

  #readKeyValue(): void {
    const end = this.#readVarint() + this.#position;
    let number = -1;
    let revision = 0;
    while (this.#position < end) {
      const tag = this.#readVarint();
      if (tag === KeyValueTag.Value) {
        const length = this.#readVarint();
        if (length >= 4) number = this.#bytes.readUInt32BE(this.#position);
        this.#position += length;
      } else if (tag === KeyValueTag.ModRevision) {
        revision = this.#readVarint();
      } else {
        this.#skip(tag);
      }
    }
    this.revisions[this.events] = revision;
    this.numbers[this.events] = number;
    this.events++;
  }

  #skip(tag: number): void {
    const type = tag & 7;
    if (type !== WireType.Varint && type !== WireType.Bytes) throw new Error(`unsupported wire type in tag ${tag}`);
    const value = this.#readVarint();
    if (type === WireType.Bytes) this.#position += value;
  }

  /** Reads a varint, exactly up to 2^53. Larger ones, such as member ids, are only skipped. */
  #readVarint(): number {
    let byte = this.#bytes[this.#position++]!;
    if (byte < 0x80) return byte;
    let value = byte & 0x7f;
    for (let factor = 128; ; factor *= 128) {
      byte = this.#bytes[this.#position++]!;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
  }
}
