/** Runs a `kvorum` subcommand in this process, which is about 100 times faster than spawning it. */
import { Readable } from 'node:stream';
import type { Printer } from '../../src/cli/terminal/printer.js';

interface SubcommandResult {
  readonly code: number;
  /** Standard output as bytes. `out` is the same as text. */
  readonly bytes: Buffer;
  readonly out: string;
  readonly error: string;
}

/** Runs a subcommand and resolves with its exit code and output. Rejects if the subcommand does. */
export async function runSubcommand(
  subcommand: (args: readonly string[], print: Printer) => Promise<number>,
  ...args: readonly string[]
): Promise<SubcommandResult> {
  const printed: Uint8Array[] = [];
  let error = '';
  const print: Printer = {
    out: text => void printed.push(Buffer.from(text)),
    outBytes: bytes => void printed.push(Buffer.from(bytes)),
    error: text => {
      error += text;
    },
  };
  const code = await subcommand(args, print);
  const bytes = Buffer.concat(printed);
  return { code, bytes, out: bytes.toString(), error };
}

/** Runs `run` with `input` as this process's standard input. An array has its chunks. */
export async function withStandardInput<Result>(
  input: string | Uint8Array | Uint8Array[],
  run: () => Promise<Result>,
): Promise<Result> {
  const original = Object.getOwnPropertyDescriptor(process, 'stdin') as PropertyDescriptor;
  const value = Readable.from([input].flat().map(chunk => Buffer.from(chunk)));
  Object.defineProperty(process, 'stdin', { value, configurable: true });
  try {
    return await run();
  } finally {
    Object.defineProperty(process, 'stdin', original);
  }
}
