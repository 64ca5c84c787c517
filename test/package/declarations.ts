/** Reads the published declarations of the last build. */
import { posix } from 'node:path';
import { listFiles, read } from './files.js';

/** The entry points of the package, each with the path of its declarations. */
export const entries = Object.entries(JSON.parse(read('package.json')).exports).flatMap(([subpath, conditions]) => {
  const path = /dist\/types\/[\w/-]+\.d\.ts/.exec(JSON.stringify(conditions))?.[0];
  return path === undefined ? [] : [{ specifier: posix.join('kvorum', subpath), path }];
});

/** The bundled declarations by their paths, without comments. */
export const declarations = new Map(
  listFiles('dist/types', /\.d\.ts$/)
    .sort()
    .map(path => [path, removeComments(read(path))]),
);

function removeComments(code: string): string {
  return code.replace(/\/\*.*?\*\//gs, '').replace(/^ *(\/\/.*)?\r?\n/gm, '');
}

/** Parses a list such as `A, type B as C`. */
function parseSpecifiers(list = ''): { name: string; alias: string; isType: boolean }[] {
  const specifiers = [...list.matchAll(/(type )?([\w$]+)(?: as ([\w$]+))?/g)];
  return specifiers.map(([, type, name = '', alias = name]) => ({ name, alias, isType: type !== undefined }));
}

export function listExports(path: string) {
  return parseSpecifiers(/^export \{(.*)\};/m.exec(declarations.get(path) as string)?.[1]);
}

/** Follows the imports of `name` in a file to its declaration, and returns `path#name`. */
export function findDeclaration(path: string, name: string): string {
  for (const [, list, from = ''] of (declarations.get(path) as string).matchAll(
    /^import \{(.*)\} from "(\..*)\.js"/gm,
  )) {
    const imported = parseSpecifiers(list).find(({ alias }) => alias === name)?.name;
    const chunk = posix.join(path, '..', `${from}.d.ts`);
    const exported = listExports(chunk).find(({ alias }) => alias === imported);
    if (exported !== undefined) return findDeclaration(chunk, exported.name);
  }
  return `${path}#${name}`;
}

/** Returns `path#name` for each declaration that begins with one of the keywords. */
export function listDeclared(...keywords: string[]): string[] {
  const pattern = new RegExp(`(?<=^(?:declare )?(?:abstract )?(?:${keywords.join('|')}) )[\\w$]+`, 'gm');
  return [...declarations].flatMap(([path, code]) => (code.match(pattern) ?? []).map(name => `${path}#${name}`));
}
