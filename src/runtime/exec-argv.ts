/**
 * Selects the Node.js options that kvorum's threads and child processes inherit.
 *
 * By default a thread inherits all of them, including NODE_OPTIONS. Many are meant for the user's program: a preloaded
 * module (`--import`, `--require`) that starts a cluster would be run again by each of its members, recursively, and
 * `--input-type` means nothing to a thread. Only options for finding modules, for stack traces and for profiles are
 * therefore inherited. The inspector and coverage reach threads in other ways.
 */
import { parseArgs } from 'node:util';

const BOOLEAN = { type: 'boolean' } as const;
const STRING = { type: 'string', multiple: true } as const;

const INHERITED_OPTIONS = {
  'preserve-symlinks': BOOLEAN,
  conditions: { ...STRING, short: 'C' },
  'cpu-prof': BOOLEAN,
  'cpu-prof-dir': STRING,
  'cpu-prof-interval': STRING,
  'heap-prof': BOOLEAN,
  'heap-prof-dir': STRING,
  'heap-prof-interval': STRING,
} as const;

/** The only preloads that are inherited are Yarn's, without which no package is found (Plug'n'Play). */
const PRELOADS = {
  require: { ...STRING, short: 'r' },
  import: STRING,
  loader: STRING,
  'experimental-loader': STRING,
} as const;
const YARN_HOOK = /\.pnp(\.loader)?\.[cm]?js$/;

interface Inherited {
  readonly execArgv: string[];
  readonly env: NodeJS.ProcessEnv;
}

/** Returns the inherited options, and the environment without NODE_OPTIONS: for `new Worker`, piscina and `spawn`. */
export function inheritedOptions(execArgv: readonly string[] = process.execArgv, environment = process.env): Inherited {
  const { NODE_OPTIONS: options = '', ...env } = environment;
  const args = [...splitNodeOptions(options), ...execArgv];
  const { tokens } =
    args.length === 0
      ? { tokens: [] }
      : parseArgs({ args, options: { ...INHERITED_OPTIONS, ...PRELOADS }, strict: false, tokens: true });
  const kept = process.sourceMapsEnabled ? ['--enable-source-maps'] : [];
  for (const token of tokens) {
    if (token.kind !== 'option') continue;
    const { name, value } = token;
    if (name in INHERITED_OPTIONS || (name in PRELOADS && YARN_HOOK.test(value ?? ''))) {
      kept.push(value === undefined ? `--${name}` : `--${name}=${value}`);
    }
  }
  return { execArgv: kept, env };
}

/**
 * Splits NODE_OPTIONS as Node does: at spaces outside quotes. Within quotes, a backslash escapes the next character.
 */
function splitNodeOptions(options: string): string[] {
  const words = options.match(/(?:[^\s"]|"(?:[^"\\]|\\.)*")+/g) ?? [];
  return words.map(word => word.replace(/"((?:[^"\\]|\\.)*)"/g, (_, quoted: string) => quoted.replace(/\\(.)/g, '$1')));
}
