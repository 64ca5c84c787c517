/**
 * Which command-line options of Node the threads and processes of kvorum inherit.
 *
 * By default a thread inherits all of them, including NODE_OPTIONS. Many are meant for the user's program: a preloaded
 * module (`--import`, `--require`) that starts a cluster would be run again by each of its members, without end, and
 * `--input-type` means nothing to a thread. Only options for finding modules, for stack traces and for profiles are
 * therefore inherited. The inspector and coverage reach threads in other ways.
 */
import { parseArgs } from 'node:util';

const yes = { type: 'boolean' } as const;
const text = { type: 'string', multiple: true } as const;

const handedOn = {
  'preserve-symlinks': yes,
  conditions: { ...text, short: 'C' },
  'cpu-prof': yes,
  'cpu-prof-dir': text,
  'cpu-prof-interval': text,
  'heap-prof': yes,
  'heap-prof-dir': text,
  'heap-prof-interval': text,
} as const;

/** The only preloads that are inherited are Yarn's, without which no package is found (Plug'n'Play). */
const preloads = {
  require: { ...text, short: 'r' },
  import: text,
  loader: text,
  'experimental-loader': text,
} as const;
const yarnHook = /\.pnp(\.loader)?\.[cm]?js$/;

export interface Inherited {
  readonly execArgv: string[];
  readonly env: NodeJS.ProcessEnv;
}

/** Node's options, and the environment without NODE_OPTIONS: for `new Worker`, piscina and `spawn`. */
export function inherited(execArgv: readonly string[] = process.execArgv, environment = process.env): Inherited {
  const { NODE_OPTIONS: options = '', ...env } = environment;
  const args = [...wordsOf(options), ...execArgv];
  const { tokens } =
    args.length === 0
      ? { tokens: [] }
      : parseArgs({ args, options: { ...handedOn, ...preloads }, strict: false, tokens: true });
  const kept = process.sourceMapsEnabled ? ['--enable-source-maps'] : [];
  for (const token of tokens) {
    if (token.kind !== 'option') continue;
    const { name, value } = token;
    if (name in handedOn || (name in preloads && yarnHook.test(value ?? ''))) {
      kept.push(value === undefined ? `--${name}` : `--${name}=${value}`);
    }
  }
  return { execArgv: kept, env };
}

/**
 * Splits NODE_OPTIONS as Node does: at blanks outside of quotes. Within quotes a backslash keeps the next character.
 */
function wordsOf(options: string): string[] {
  const words = options.match(/(?:[^\s"]|"(?:[^"\\]|\\.)*")+/g) ?? [];
  return words.map(word => word.replace(/"((?:[^"\\]|\\.)*)"/g, (_, quoted: string) => quoted.replace(/\\(.)/g, '$1')));
}
