/** The flags of `kvorum start`: those of the option schema, and the few that are not a cluster option. */
import { formatDuration } from '../host/config/duration.js';
import type { OptionSpec, ValueKind } from '../host/config/option-spec.js';
import { OPTION_GROUPS } from '../host/config/schema.js';

export type StartFlag = OptionSpec & { readonly flag: string };

/** The feature gates that set an option. All of them are alpha gates in etcd. */
export const FEATURE_GATES: readonly string[] = Object.values(OPTION_GROUPS)
  .flatMap(group => Object.values(group))
  .flatMap(({ gate }) => gate ?? []);

const COMMAND_FLAGS: Readonly<Record<string, readonly StartFlag[]>> = {
  'Feature gates': [
    {
      kind: 'text',
      flag: 'feature-gates',
      placeholder: 'GATES',
      help: `NAME=true,…: ${FEATURE_GATES.join(', ')}, AllAlpha`,
    },
  ],
  Lab: [
    // The lab can break the cluster, so an inherited environment must not enable it.
    {
      kind: 'boolean',
      flag: 'lab',
      common: true,
      noVariable: true,
      help: 'serve the fault injection API and web console',
    },
    {
      kind: 'boolean',
      flag: 'no-lab',
      common: true,
      noVariable: true,
      help: 'keep the lab closed; on a terminal, start opens it',
    },
  ],
  Help: [
    { kind: 'boolean', flag: 'help', common: true, noVariable: true, help: 'show the common flags' },
    { kind: 'boolean', flag: 'help-all', common: true, noVariable: true, help: 'show all flags' },
    { kind: 'boolean', flag: 'version', common: true, noVariable: true, help: 'print the version' },
  ],
};

/** The flags by section of `--help-all`. */
export const START_FLAG_GROUPS: Readonly<Record<string, readonly StartFlag[]>> = {
  ...Object.fromEntries(
    Object.entries(OPTION_GROUPS).map(([title, group]) => [title, Object.values(group).filter(hasFlag)]),
  ),
  ...COMMAND_FLAGS,
};

export const START_FLAGS: readonly StartFlag[] = Object.values(START_FLAG_GROUPS).flat();

const PLACEHOLDERS: Readonly<Record<ValueKind, string>> = {
  text: 'FILE',
  number: 'N',
  duration: 'TIME',
  boolean: '',
  list: 'LIST',
};

export function findStartFlag(name: string): StartFlag | undefined {
  return START_FLAGS.find(({ flag }) => flag === name);
}

/** Returns the environment variable of a flag: `data-dir` has ETCD_DATA_DIR. */
export function variableOf(flagName: string): string {
  return `ETCD_${flagName.toUpperCase().replaceAll('-', '_')}`;
}

export function placeholderOf({ kind, placeholder }: OptionSpec): string {
  return placeholder ?? PLACEHOLDERS[kind];
}

/** Formats the commands' default as it would be written on a command line. Empty if there is no constant default. */
export function formatDefault({ kind, commandDefault, default: libraryDefault }: OptionSpec): string {
  const value = commandDefault ?? libraryDefault;
  if (value === undefined) return kind === 'boolean' ? 'false' : '';
  return kind === 'duration' ? formatDuration(value as number) : String(value);
}

/** Returns the help text of a flag, followed by its default unless that is empty or false. */
export function describeFlag(spec: OptionSpec): string {
  const text = spec.defaultText ?? formatDefault(spec);
  return text === '' || text === 'false' ? spec.help : `${spec.help} (default ${text})`;
}

function hasFlag(spec: OptionSpec): spec is StartFlag {
  return spec.flag !== undefined;
}
