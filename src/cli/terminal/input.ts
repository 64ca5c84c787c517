/**
 * Reads standard input. A password, lines and the rest can be read one after another.
 *
 * The input is bytes, as in etcdctl, because keys and values may be binary. From a line that begins with a byte order
 * mark on, it is text, and is converted to UTF-8.
 */
import type { Readable } from 'node:stream';
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { createTextDecoder } from '../../base/text-encoding.js';
import { type InputLimit, readBoundedStream } from '../../runtime/bounded-input.js';
import { INPUT_LINE } from '../../runtime/input-limits.js';
import { beginWait } from './waiting.js';

type Input = Readable & { ref?(): void; unref?(): void };

const NAME = 'stdin';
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
 * StartError if the bytes contradict a byte order mark, and with the limit's error for a longer line.
 */
export async function readInputLine(limit = INPUT_LINE): Promise<Buffer> {
  const line = await readBoundedStream(
    readUntil(chunk => chunk.indexOf(NEWLINE) + 1),
    NAME,
    limit,
  );
  const state = stateOf(process.stdin);
  if (state.isText || getBOMEncoding(line) === null) return line;
  const chunks = convertToUtf8(Buffer.concat([line, state.rest]), state.chunks);
  states.set(process.stdin, { chunks, rest: Buffer.alloc(0), isText: true });
  return await readInputLine(limit);
}

/** Returns the rest of the input. Rejects with the limit's error if it is larger. */
export function readInput(limit: InputLimit): Promise<Buffer> {
  const endWait = beginInputWait();
  const chunks = readUntil(({ length }) => {
    if (length > 0) endWait();
    return 0;
  });
  return readBoundedStream(chunks, NAME, limit).finally(endWait);
}

/** Starts a wait for input that has no prompt. A user who types is told at once, before there is text to overwrite. */
export function beginInputWait(): () => void {
  return process.stdin.isTTY ? beginWait('standard input, which you type here', 0) : beginWait('standard input');
}

/** `findEnd` returns the number of bytes of a chunk that complete the result, or 0 if more must follow. */
async function* readUntil(findEnd: (chunk: Buffer) => number): AsyncGenerator<Buffer> {
  const input: Input = process.stdin;
  const state = stateOf(input);
  input.ref?.();
  try {
    for (let chunk: Buffer | undefined = state.rest; chunk !== undefined; chunk = (await state.chunks.next()).value) {
      const end = findEnd(chunk);
      state.rest = chunk.subarray(end || chunk.length);
      yield chunk.subarray(0, end || chunk.length);
      if (end > 0) break;
    }
  } finally {
    // An open pipe must not keep the process alive.
    input.unref?.();
  }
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
