/**
 * Keeps the meaning of a relative path when the program changes its working directory.
 *
 * A path is relative to its base directory: the working directory at the time when the user gave it. The commands have
 * none. They never change their directory, and print paths as the user has typed them.
 */
import { relative, resolve } from 'node:path';
import { platform } from './platform.js';

/** A symbol is copied with the options, but is not validated as one. The fixtures are a separate bundle. */
const BASE_DIRECTORY = Symbol.for('kvorum: base directory');

/** Returns the working directory; undefined if it was deleted. */
export function findWorkingDirectory(): string | undefined {
  try {
    return process.cwd();
  } catch {
    return undefined;
  }
}

/** Returns the directory of {@link withBaseDirectory}, or else the working directory. */
export function findBaseDirectory(options: object): string | undefined {
  return Object(options)[BASE_DIRECTORY] ?? findWorkingDirectory();
}

/** Returns a copy of options that are used later, which remembers their base directory. */
export function withBaseDirectory<Options extends object>(
  options: Options,
  base = findBaseDirectory(options),
): Options {
  return { ...options, [BASE_DIRECTORY]: base };
}

/** Makes a path absolute. Returns any other value unchanged, including the empty string. */
export function resolvePath<Value>(base: string | undefined, path: Value): Value | string {
  return base === undefined || typeof path !== 'string' || path === '' ? path : resolve(base, path);
}

/** Returns a copy of `options` in which those with the given names are absolute paths. */
export function resolvePaths<Options extends object>(
  base: string | undefined,
  options: Options,
  names: readonly (keyof Options)[],
): Options {
  const given = names.filter(name => options[name] !== undefined);
  return { ...options, ...Object.fromEntries(given.map(name => [name, resolvePath(base, options[name])])) };
}

/** Returns a path that is valid now: the given one until the working directory changes, and then an absolute one. */
export function currentPath(base: string | undefined, path: string): string {
  return base === findWorkingDirectory() ? path : resolvePath(base, path);
}

/** Returns the path by which to reach a unix socket now. Throws if it is too long, because Node would truncate it. */
export function currentSocketPath(base: string | undefined, path: string): string {
  // A name in Linux's abstract namespace begins with a null character.
  if (!platform.hasUnixSockets || /^[/\0]/.test(path)) return path;
  const fits = (each: string): boolean => Buffer.byteLength(each) <= platform.socketPathBytesMax;
  const absolute = resolvePath(base, path);
  const usable = fits(absolute) ? absolute : relative('.', absolute);
  if (fits(usable)) return usable;
  throw new Error(`${absolute} is too long for a unix socket`);
}
