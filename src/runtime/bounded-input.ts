/**
 * Reads a user's file or stream into memory, and never much more than its limit. The path of a file may also name a pipe
 * or a device, which has no size and may never end.
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';

const CHUNK_BYTES = 64 * 1024;

/** The limit for one kind of input. */
export interface InputLimit {
  readonly bytesMax: number;
  /** Returns the error for the larger input `name`. */
  tooLarge(name: string): Error;
}

/**
 * Returns the contents of a file. Throws the limit's error, or the result of `explain` for a system error, which by
 * default is that error.
 */
export function readBoundedFile(
  path: string,
  limit: InputLimit,
  explain: (cause: NodeJS.ErrnoException) => unknown = cause => cause,
): Buffer {
  const input = new BoundedInput(path, limit);
  try {
    const descriptor = openSync(path, 'r');
    try {
      input.check(fstatSync(descriptor).size);
      const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
      for (let count = readSync(descriptor, chunk); count > 0; count = readSync(descriptor, chunk)) {
        input.add(Buffer.from(chunk.subarray(0, count)));
      }
    } finally {
      closeSync(descriptor);
    }
  } catch (error) {
    throw input.isTooLarge ? error : explain(error as NodeJS.ErrnoException);
  }
  return input.join();
}

/** Returns the joined chunks. Rejects with the limit's error for `name` as soon as they exceed it, or with their own. */
export async function readBoundedStream(
  chunks: AsyncIterable<Uint8Array>,
  name: string,
  limit: InputLimit,
): Promise<Buffer> {
  const input = new BoundedInput(name, limit);
  for await (const chunk of chunks) input.add(chunk);
  return input.join();
}

/** The part of an input that has been read. */
class BoundedInput {
  isTooLarge = false;
  readonly #name: string;
  readonly #limit: InputLimit;
  readonly #chunks: Uint8Array[] = [];
  #bytes = 0;

  constructor(name: string, limit: InputLimit) {
    this.#name = name;
    this.#limit = limit;
  }

  /** Throws the limit's error if an input of `bytes` exceeds it. */
  check(bytes: number): void {
    this.isTooLarge = bytes > this.#limit.bytesMax;
    if (this.isTooLarge) throw this.#limit.tooLarge(this.#name);
  }

  add(chunk: Uint8Array): void {
    this.#bytes += chunk.length;
    this.check(this.#bytes);
    this.#chunks.push(chunk);
  }

  join(): Buffer {
    return Buffer.concat(this.#chunks, this.#bytes);
  }
}
