/**
 * What the verbs beside `start` share: their arguments and where they print.
 */
import { parseArgs } from 'node:util';
import { didYouMean } from '../base/nearest.js';
import { invalidOption } from '../host/start-error.js';
import type { FlagTable } from './help.js';

/** Standard output and standard error. */
export interface Printer {
  out(text: string): void;
  /** Standard output, for what may be no text; absent: nobody wants it. */
  outBytes?(bytes: Uint8Array): void;
  error(text: string): void;
}

/** Where a cluster is looked for that nobody named: etcd's own development ports. */
export const defaultEndpoints = '127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379';

/** What a variable says. An empty one is taken for unset, as by etcd: compose files have them. */
export function settingIn(environment: NodeJS.ProcessEnv, variable: string): string | undefined {
  return environment[variable] || undefined;
}

/** Reads a verb's flags and positionals; throws StartError with one line. */
export function readArgs<Options extends FlagTable>(
  args: readonly string[],
  options: Options,
): ReturnType<typeof parseArgs<{ args: string[]; options: Options; allowPositionals: true }>> {
  try {
    return parseArgs({ args: [...args], options, allowPositionals: true });
  } catch (error) {
    const message = (error as Error).message.split(/\.\s/)[0] as string;
    const [, unknown] = /^Unknown option '(-[^']+)'/.exec(message) ?? [];
    const names = Object.keys(options).map(name => `--${name}`);
    throw invalidOption(unknown === undefined ? message : `unknown flag ${unknown}${didYouMean(unknown, names)}`);
  }
}

/** One of a verb's own verbs; throws StartError, which names the one that may have been meant. */
export function oneOf<Name extends string>(verb: string, names: readonly Name[], given: string | undefined): Name {
  const found = names.find(name => name === given);
  if (found !== undefined) return found;
  const all = `there are ${names.join(', ')}; see kvorum ${verb} --help`;
  if (given === undefined) throw invalidOption(`${verb} what? ${all}`);
  throw invalidOption(`unknown command ${verb} ${given}${didYouMean(given, names) || `; ${all}`}`);
}

/** The one file a verb takes; throws StartError. */
export function oneFile(verb: string, positionals: readonly string[]): string {
  const [file, ...others] = positionals;
  if (file === undefined || others.length > 0) throw invalidOption(`snapshot ${verb} takes one file`);
  return file;
}

/** Says how far long work is, on one line, at most once a second and not before it has taken as long. */
export class ProgressLine {
  readonly #print: Printer;
  readonly #what: string;
  #toldMs = performance.now();

  constructor(print: Printer, what: string) {
    this.#print = print;
    this.#what = what;
  }

  tell(doneBytes: number, totalBytes: number): void {
    const nowMs = performance.now();
    if (doneBytes >= totalBytes || nowMs - this.#toldMs < 1_000) return;
    this.#toldMs = nowMs;
    const percent = Math.floor((100 * doneBytes) / totalBytes);
    this.#print.error(`${this.#what}: ${percent} % of ${megabytes(totalBytes)}\n`);
  }
}

/** `12.3 MB` */
export function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}
