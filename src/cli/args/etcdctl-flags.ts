/** etcdctl's global flags, which may precede its subcommand, and which scripts pass to every subcommand. */
import type { Flag, FlagKind, FlagTable } from './flag.js';
import { KVORUM_DIALECT } from './parse.js';
import { tokenize } from './tokens.js';

/** They are hidden, so a subcommand can accept and ignore those that it does not declare itself. */
export const ETCDCTL_GLOBAL_FLAGS: FlagTable = {
  ...declare('text', [
    'endpoints',
    'cacert',
    'cert',
    'key',
    'user',
    'password',
    'discovery-srv-name',
    'auth-jwt-token',
  ]),
  ...declare('duration', ['dial-timeout', 'command-timeout', 'keepalive-time', 'keepalive-timeout']),
  ...declare('integer', ['max-request-bytes', 'max-recv-bytes']),
  ...declare('boolean', ['insecure-transport', 'insecure-discovery', 'insecure-skip-tls-verify', 'debug', 'hex']),
  'discovery-srv': { kind: 'text', short: 'd' },
  'write-out': { kind: 'text', short: 'w' },
};

/** Moves the first word to the front, if only flags of `flags` precede it. Otherwise returns `args` unchanged. */
export function moveSubcommandFirst(args: readonly string[], flags: FlagTable): readonly string[] {
  try {
    for (const token of tokenize(args, flags, KVORUM_DIALECT)) {
      if (token.type === 'word') return [token.text, ...args.toSpliced(token.at, 1)];
    }
  } catch {
    // The command that parses the arguments reports the error.
  }
  return args;
}

function declare(kind: FlagKind, names: readonly string[]): Record<string, Flag> {
  return Object.fromEntries(names.map(name => [name, { kind }]));
}
