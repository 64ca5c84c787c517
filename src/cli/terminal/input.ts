/**
 * Reads standard input. A password, lines and the rest can be read one after another.
 *
 * The input is bytes, as in etcdctl, because keys and values may be binary. From a line that begins with a byte order
 * mark on, it is text, and is converted to UTF-8.
 */
import type { Readable } from 'node:stream';
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { createTextDecoder } from '../../base/text-encoding.js';
import { beginWait } from './waiting.js';

type Input = Readable & { ref?(): void; unref?(): void };

const NEWLINE = 0x0a;

interface InputState {
  readonly chunks: AsyncIterator<Buffer>;
  /** The bytes of the last chunk that follow the line that was returned. */
  rest: Buffer;
  readonly isText: boolean;
}

const states = new WeakMap<Input, InputState>();

/**
 * Returns the next line with its newline. The last line may lack one, and is empty at the end of the input. Rejects with
 * StartError if the bytes contradict a byte order mark.
 */
export async function readInputLine(): Promise<Buffer> {
  const line = await readUntil(chunk => chunk.indexOf(NEWLINE) + 1);
  const state = stateOf(process.stdin);
  if (state.isText || getBOMEncoding(line) === null) return line;
  const chunks = convertToUtf8(Buffer.concat([line, state.rest]), state.chunks);
  states.set(process.stdin, { chunks, rest: Buffer.alloc(0), isText: true });
  return await readInputLine();
}

/** Returns the rest of the input. Stops once it has more than `bytesMax`, which the length of the result then shows. */
export function readInput(bytesMax = Number.POSITIVE_INFINITY): Promise<Buffer> {
  let bytes = 0;
  const endWait = beginInputWait();
  return readUntil(({ length }) => {
    if (length > 0) endWait();
    bytes += length;
    return bytes > bytesMax ? length : 0;
  }).finally(endWait);
}

/** Starts a wait for input that has no prompt. A user who types is told at once, before there is text to overwrite. */
export function beginInputWait(): () => void {
  return process.stdin.isTTY ? beginWait('standard input, which you type here', 0) : beginWait('standard input');
}

/** `findEnd` returns the number of bytes of a chunk that complete the result, or 0 if more must follow. */
async function readUntil(findEnd: (chunk: Buffer) => number): Promise<Buffer> {
  const input: Input = process.stdin;
  const state = stateOf(input);
  const parts: Buffer[] = [];
  input.ref?.();
  try {
    for (let chunk: Buffer | undefined = state.rest; chunk !== undefined; chunk = (await state.chunks.next()).value) {
      const end = findEnd(chunk);
      parts.push(chunk.subarray(0, end || chunk.length));
      state.rest = chunk.subarray(end || chunk.length);
      if (end > 0) break;
    }
  } finally {
    // An open pipe must not keep the process alive.
    input.unref?.();
  }
  return Buffer.concat(parts);
}

function stateOf(input: Input): InputState {
  const state = states.get(input) ?? { chunks: input[Symbol.asyncIterator](), rest: Buffer.alloc(0), isText: false };
  states.set(input, state);
  return state;
}

async function* convertToUtf8(start: Buffer, chunks: AsyncIterator<Buffer>): AsyncGenerator<Buffer> {
  const decode = createTextDecoder(start, 'standard input');
  for (let chunk: Buffer | undefined = start; chunk !== undefined; chunk = (await chunks.next()).value) {
    yield Buffer.from(decode(chunk, { stream: true }));
  }
  yield Buffer.from(decode(Buffer.alloc(0)));
}
