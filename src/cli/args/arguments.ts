/**
 * Argument parsing for the subcommands other than `start`.
 */
import { parseArgs } from 'node:util';
import { didYouMean } from '../../base/nearest.js';
import { invalidOption } from '../../host/start-error.js';
import type { FlagTable } from './help.js';

/** The endpoints to use if none are given: the ports of etcd's Procfile. */
export const DEFAULT_ENDPOINTS = '127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379';

/** Returns an environment variable. As in etcd, an empty one counts as unset; Compose files often have them. */
export function readVariable(environment: NodeJS.ProcessEnv, variable: string): string | undefined {
  return environment[variable] || undefined;
}

/** Parses the flags and positional arguments of a subcommand. Throws a one-line StartError. */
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

/** Returns `given` if it is one of the subcommands `names`. Otherwise throws StartError with a suggestion. */
export function oneOf<Name extends string>(command: string, names: readonly Name[], given: string | undefined): Name {
  const found = names.find(name => name === given);
  if (found !== undefined) return found;
  const all = `there are ${names.join(', ')}; see kvorum ${command} --help`;
  if (given === undefined) throw invalidOption(`${command} what? ${all}`);
  throw invalidOption(`unknown command ${command} ${given}${didYouMean(given, names) || `; ${all}`}`);
}

/** Returns the single file argument of a snapshot subcommand. Throws StartError. */
export function requireOneFile(command: string, positionals: readonly string[]): string {
  const [file, ...others] = positionals;
  if (file === undefined || others.length > 0) throw invalidOption(`snapshot ${command} takes one file`);
  return file;
}
