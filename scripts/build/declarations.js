/**
 * Emits the declarations, and keeps only those that the entries export or refer to.
 *
 * The libraries that do this need the JavaScript API of TypeScript 6, whose package replaces the `tsc` command. The
 * compiler's output is regular enough to do without a parser: only a top-level statement starts in the first column.
 */
import { execFile } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { promisify } from 'node:util';
import { ROOT, TYPES } from './project.js';

/**
 * @typedef {object} Statement
 * @property {string} text - With its doc comment.
 * @property {string} code - Without comments.
 * @property {string | undefined} name - The name that it declares.
 * @property {{ keyword: string, from: string, specifiers: string[] } | undefined} list - Its imports or re-exports.
 *
 * @typedef {{ statements: Statement[], usedNames: Set<string> }} Module
 */

/** Comments, a line that starts with a keyword, and the lines up to the next comment or keyword in the first column. */
const STATEMENT = /^(\/\*[\s\S]*?\*\/\s*)*[a-z].*\n([^a-z/].*\n)*/gm;
const DECLARATION =
  /^(?:export )?(?:default )?(?:declare )?(?:abstract )?(?:interface|type|class|const|function) ([\w$]+)/;
const LIST = /^((?:import|export)(?: type)?) \{([^}]*)\} from '([^']+)';/;
/** A name that is not that of a property, a method or a parameter. */
const REFERENCE = /(?<![\w$#]|[\w$)]\.)[A-Za-z_$][\w$]*(?![\w$]|\??[:(])/g;
const EXPORT_ALL = /^export \* from '([^']+)';/;
/** A class member that the holder of an instance cannot use, with its doc comment. */
const NON_INSTANCE_MEMBER =
  /^( {4}\/\*\*(?:[^*]|\*(?!\/))*\*\/\n)? {4}(constructor\(|(private|protected|static) )[\s\S]*?(?<=^ {4}\S.*);\n/gm;
const INLINE_IMPORT = /import\(["'](\.[^"']+)["']\)\.([\w$]+)/g;

export async function emitDeclarations() {
  const compiler = join(ROOT, 'node_modules/typescript/bin/tsc');
  await promisify(execFile)(process.execPath, [compiler, '-p', join(ROOT, 'src'), '--noCheck']).catch(error => {
    throw new Error(`cannot emit the declarations:\n${error.stdout}${error.stderr}`);
  });
  const modules = findPublicDeclarations();
  rmSync(TYPES, { recursive: true });
  for (const [path, module] of modules) {
    mkdirSync(dirname(join(TYPES, path)), { recursive: true });
    writeFileSync(join(TYPES, path), printModule(module));
  }
  // These entries have a file for `import` and one for `require`.
  writeFileSync(join(TYPES, 'client/index.d.mts'), "export * from './index.js';\n");
  copyFileSync(join(TYPES, 'testing/vitest.d.mts'), join(TYPES, 'testing/vitest.d.ts'));
}

/** Returns the modules that the entries need, by their paths in dist/types. */
function findPublicDeclarations() {
  /** @type {Map<string, Module>} */
  const modules = new Map();
  /** @param {string} path */
  const load = path => {
    const module = modules.get(path) ?? { statements: parseStatements(path), usedNames: new Set() };
    modules.set(path, module);
    return module;
  };
  /** @type {(path: string, from: string, name: string) => void} */
  const useImport = (path, from, name) => {
    if (from.startsWith('.')) use(resolveImport(path, from), name);
  };
  /** @type {(path: string, code: string) => void} */
  const useReferences = (path, code) => {
    for (const [, from = '', name = ''] of code.matchAll(INLINE_IMPORT)) useImport(path, from, name);
    for (const name of code.replace(/'[^'\n]*'|"[^"\n]*"/g, '').match(REFERENCE) ?? []) use(path, name);
  };
  /** @type {(path: string, name: string) => void} */
  const use = (path, name) => {
    const { statements, usedNames } = load(path);
    if (usedNames.has(name)) return;
    usedNames.add(name);
    for (const { name: declared, code, list } of statements) {
      if (declared === name) useReferences(path, code);
      const specifier = list?.specifiers.find(each => parseSpecifier(each).local === name);
      if (list && specifier) useImport(path, list.from, parseSpecifier(specifier).original);
    }
  };
  const entries = new Set(listEntries());
  for (const path of entries) {
    for (const { name, code, list } of load(path).statements) {
      const reexported = EXPORT_ALL.exec(code)?.[1];
      if (reexported !== undefined) entries.add(resolveImport(path, reexported));
      else if (list?.keyword.startsWith('export'))
        for (const each of list.specifiers) use(path, parseSpecifier(each).local);
      else if (name !== undefined && code.startsWith('export')) use(path, name);
      else if (name === undefined && list === undefined) useReferences(path, code);
    }
  }
  return modules;
}

/**
 * @param {string} path
 * @param {string} from
 */
function resolveImport(path, from) {
  return posix.join(posix.dirname(path), from).replace(/\.js$/, '.d.ts');
}

/** @returns {string[]} the declaration files of the entries in src/tsconfig.json */
function listEntries() {
  /** @type {{ files: string[] }} */
  const { files } = JSON.parse(readFileSync(join(ROOT, 'src/tsconfig.json'), 'utf8'));
  return files.filter(file => !file.endsWith('.d.ts')).map(file => file.replace(/\.(m?ts)$/, '.d.$1'));
}

/**
 * @param {string} path
 * @returns {Statement[]}
 */
function parseStatements(path) {
  const texts = readFileSync(join(TYPES, path), 'utf8').match(STATEMENT) ?? [];
  return texts.map(emitted => {
    // Only the error classes are exported as values.
    const isTypeOnlyClass = /^export declare (abstract )?class (?!\w*Error\b)/m.test(emitted);
    const text = isTypeOnlyClass ? emitted.replace(NON_INSTANCE_MEMBER, '') : emitted;
    const code = text.replace(/\/\*.*?\*\//gs, '').trim();
    const [, keyword, specifiers = '', from = ''] = LIST.exec(code) ?? [];
    const list = keyword ? { keyword, from, specifiers: specifiers.trim().split(/,\s*/).filter(Boolean) } : undefined;
    if (!list && !EXPORT_ALL.test(code) && /^(import|export (type )?(\*|\{ \w))/.test(code)) {
      throw new Error(`cannot publish "${code}" in ${path}; use named imports, and re-export with "from"`);
    }
    return { text, code, name: DECLARATION.exec(code)?.[1], list };
  });
}

/** @param {string} specifier - Such as `A`, `type A` or `A as B`. */
function parseSpecifier(specifier) {
  const [original = '', local = original] = specifier.replace(/^type /, '').split(' as ');
  return { original, local };
}

/** @param {Module} module */
function printModule({ statements, usedNames }) {
  const texts = statements.map(({ text, name, list }) => {
    if (list === undefined) return name === undefined || usedNames.has(name) ? text : '';
    const specifiers = list.specifiers.filter(each => usedNames.has(parseSpecifier(each).local));
    return specifiers.length === 0 ? '' : `${list.keyword} { ${specifiers.join(', ')} } from '${list.from}';\n`;
  });
  return texts.join('');
}
