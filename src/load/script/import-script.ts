/** Imports a script, and checks its exports. Node.js loads it, with tsx if the command has preloaded that. */
import { pathToFileURL } from 'node:url';
import { runInNewContext } from 'node:vm';
import type { BenchIteration, BenchSetup, BenchTeardown } from '../../client/bench-script.js';
import { attempt } from '../../runtime/file-errors.js';
import { describeThrown } from './errors.js';

export interface Script {
  readonly default: BenchIteration<unknown>;
  readonly setup?: BenchSetup<unknown>;
  readonly teardown?: BenchTeardown<unknown>;
}

const TYPESCRIPT_FILE = /\.([cm]?ts|tsx)$/;
/** The errors of Node.js for TypeScript that it cannot load, for path aliases and for imports without an extension. */
const UNSUPPORTED_CODES = /^(ERR_UNKNOWN_FILE_EXTENSION|ERR_UNSUPPORTED_\w+|(ERR_)?MODULE_NOT_FOUND)$/;
const INSTALL_TSX =
  '; Node.js cannot load all TypeScript by itself, so add tsx to the project: npm install --save-dev tsx';

/** Rejects with an Error whose message is one line for the user. */
export async function importScript(path: string, hasTsx: boolean): Promise<Script> {
  const exported = await import(pathToFileURL(path).href).catch(thrown => {
    // Node.js adds the file and line of a module's syntax error to its stack only when that is thrown out of a script.
    if (thrown instanceof SyntaxError) attempt(() => runInNewContext('throw thrown', { thrown }));
    throw new Error(describeThrown(thrown, path) + (!hasTsx && mayNeedTsx(path, thrown) ? INSTALL_TSX : ''));
  });
  // The default export of CommonJS is `module.exports`, in which tsc puts all exports.
  const script: Script = exported.default?.default === undefined ? exported : exported.default;
  if (typeof script.default !== 'function') {
    throw new Error(
      `${path} has no function as its default export; add export default async function ({ client }) {…}`,
    );
  }
  for (const name of ['setup', 'teardown'] as const) {
    const type = typeof script[name];
    if (type !== 'undefined' && type !== 'function') {
      throw new Error(`${path}: the export ${name} must be a function, got ${type}`);
    }
  }
  return script;
}

function mayNeedTsx(path: string, thrown: unknown): boolean {
  const { code } = (thrown ?? {}) as NodeJS.ErrnoException;
  if (!TYPESCRIPT_FILE.test(path)) return /^ERR_UN(KNOWN_FILE_EXTENSION|SUPPORTED_TYPESCRIPT_SYNTAX)$/.test(`${code}`);
  // Type stripping leaves decorators, `import` in CommonJS, and the import of a type without the keyword `type`.
  return code === undefined ? thrown instanceof SyntaxError : UNSUPPORTED_CODES.test(code);
}
