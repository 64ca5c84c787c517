/** Describes what a script has thrown, in one line. */
import { isAbsolute, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { inspect } from 'node:util';
import { ClosedError } from '../../client/errors.js';

const MESSAGE_CHARS_MAX = 500;
/** The file and the line that precede the stack of a syntax error. */
const HEADER = /^(\S.*):(\d+)$/gm;
/** The file and the line of a stack frame. */
const FRAME = /^ +at (?:async )?(?:.*? \()?(.+):(\d+):\d+\)?$/gm;

/** Returns the message of an error, or else any value as the REPL shows it. */
export function formatThrown(thrown: unknown): string {
  const text = thrown instanceof Error ? `${thrown.message}` : inspect(thrown);
  return text.slice(0, MESSAGE_CHARS_MAX).replace(/\s*\n\s*/g, ' ');
}

/** Returns a line such as `jobs.mjs:12: TypeError: …`. Without a frame of the user's code, it begins with `script`. */
export function describeThrown(thrown: unknown, script: string): string {
  if (!(thrown instanceof Error)) return `${script}: threw ${formatThrown(thrown)}`;
  return `${findUserFrame(`${thrown.stack}`) ?? script}: ${thrown.name}: ${formatThrown(thrown)}`;
}

/** Returns whether an operation has thrown because its signal was aborted, or because `client` was closed. */
export function isCancellation(thrown: unknown): boolean {
  return thrown instanceof ClosedError || (thrown instanceof Error && thrown.name === 'AbortError');
}

/** Returns the innermost place outside of Node.js, the user's packages and this process's own bundle. */
function findUserFrame(stack: string): string | undefined {
  const frames = [...stack.matchAll(HEADER), ...stack.matchAll(FRAME)].map(([, place = '', line]) => ({
    file: place.startsWith('file:///') ? fileURLToPath(place) : place,
    line,
  }));
  const own = fileURLToPath(import.meta.url);
  const frame = frames.find(
    ({ file }) => isAbsolute(file) && file !== own && !file.split(sep).includes('node_modules'),
  );
  return frame && `${relative('', frame.file)}:${frame.line}`;
}
