/** Compares the enumerable properties of public objects. A getter has the same type, but `{ ...object }` loses it. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runNpm } from '../platform/tools.js';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { unpackRelease } from './release-tree.js';

const PROGRAM = fileURLToPath(new URL('list-properties.js', import.meta.url));

/** Builds the release's own package, and returns its declared properties that the package in `currentRoot` has lost. */
export async function findLostProperties(release: string, currentRoot: string): Promise<string[]> {
  const root = temporaryDirectory();
  unpackRelease(release, root);
  runNpm(['ci', '--include=dev', '--prefer-offline'], root);
  const declared = listDeclaredNames(join(root, 'dist', 'types'));
  const current = await listProperties(currentRoot);
  return (await listProperties(root)).filter(line => !current.includes(line) && declared.has(line.replace(/.*\./, '')));
}

/** Returns `object.property` for each enumerable property of the public objects of the package in `root`. */
export async function listProperties(root: string): Promise<string[]> {
  return (await readOutput(process.execPath, [PROGRAM], { cwd: root })).trim().split('\n');
}

/** Internal fields are enumerable too, but no declaration names them. */
function listDeclaredNames(folder: string): Set<string> {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(name => name.endsWith('.d.ts'));
  const code = files.map(name => readFileSync(join(folder, name), 'utf8').replace(/\/\*.*?\*\//gs, ''));
  return new Set(code.join('\n').match(/\w+/g));
}
