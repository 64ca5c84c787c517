/** Reads the files of the checkout and its last build, by relative paths with forward slashes. */
import { readdirSync, readFileSync } from 'node:fs';
import { join, sep } from 'node:path';
import { packageRoot } from '../support/package-root.js';

export const read = (...path: string[]): string => readFileSync(join(packageRoot, ...path), 'utf8');

export const listFiles = (folder: string, pattern: RegExp): string[] =>
  readdirSync(join(packageRoot, folder), { recursive: true, encoding: 'utf8' })
    .filter(name => pattern.test(name))
    .map(name => `${folder}/${name.replaceAll(sep, '/')}`);
