/** gRPC's framing of messages: a compression flag of one byte, a big-endian length of four bytes, and the message. */

const PREFIX_BYTES = 5;

/** Returns a framed copy of `message`. */
export function frameMessage(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
  frame[0] = 0;
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, PREFIX_BYTES);
  return frame;
}

/** Splits the chunks of a stream into messages. */
export class MessageReader {
  #chunks: Buffer[] = [];
  #bufferedBytes = 0;
  /** The number of bytes that complete the next prefix or message. */
  #neededBytes = PREFIX_BYTES;

  /** True if a part of a message has arrived, but not the rest. */
  get isInMessage(): boolean {
    return this.#bufferedBytes > 0;
  }

  /** Returns the messages that `chunk` completes, or undefined if the data is not uncompressed gRPC. */
  read(chunk: Buffer): Buffer[] | undefined {
    this.#chunks.push(chunk);
    this.#bufferedBytes += chunk.length;
    if (this.#bufferedBytes < this.#neededBytes) return [];
    const isJoined = this.#chunks.length > 1;
    const data = isJoined ? Buffer.concat(this.#chunks, this.#bufferedBytes) : chunk;
    const messages: Buffer[] = [];
    let offset = 0;
    for (;;) {
      this.#neededBytes = PREFIX_BYTES;
      if (data.length - offset < PREFIX_BYTES) break;
      if (data[offset] !== 0) return undefined;
      this.#neededBytes += data.readUInt32BE(offset + 1);
      if (data.length - offset < this.#neededBytes) break;
      const message = data.subarray(offset + PREFIX_BYTES, offset + this.#neededBytes);
      // A caller may keep a message, and a view of a small one would retain a much larger buffer.
      messages.push(isJoined && 2 * message.length > data.length ? message : Buffer.from(message));
      offset += this.#neededBytes;
    }
    this.#bufferedBytes = data.length - offset;
    this.#chunks = this.#bufferedBytes === 0 ? [] : [data.subarray(offset)];
    return messages;
  }
}
