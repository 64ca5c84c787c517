/** Reads standard input as bytes. A password, lines and the rest can be read one after another. */
import type { Readable } from 'node:stream';
import { beginWait } from './waiting.js';

type Input = Readable & { ref?(): void; unref?(): void };

const NEWLINE = 0x0a;

/** The chunks of a stream, and the bytes of the last one that follow the line that was returned. */
const states = new WeakMap<Input, { readonly chunks: AsyncIterator<Buffer>; rest: Buffer }>();

/** Returns the next line with its newline. The last line may lack one, and is empty at the end of the input. */
export function readInputLine(): Promise<Buffer> {
  return readUntil(chunk => chunk.indexOf(NEWLINE) + 1);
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
  const state = states.get(input) ?? { chunks: input[Symbol.asyncIterator](), rest: Buffer.alloc(0) };
  states.set(input, state);
  const parts: Buffer[] = [];
  input.ref?.();
  for (let chunk: Buffer | undefined = state.rest; chunk !== undefined; chunk = (await state.chunks.next()).value) {
    const end = findEnd(chunk);
    parts.push(chunk.subarray(0, end || chunk.length));
    state.rest = chunk.subarray(end || chunk.length);
    if (end > 0) break;
  }
  // An open pipe must not keep the process alive.
  input.unref?.();
  return Buffer.concat(parts);
}
