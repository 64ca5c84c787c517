/** The flags of `kvorum start`: those of the option schema, and the few that are not a cluster option. */
import { formatDuration } from '../../host/config/duration.js';
import type { OptionSpec, ValueKind } from '../../host/config/option-spec.js';
import { OPTION_GROUPS } from '../../host/config/schema.js';

export type StartFlag = OptionSpec & { readonly flag: string; readonly isRepeatable?: boolean };

/** The feature gates that set an option. All of them are alpha gates in etcd. */
export const FEATURE_GATES: readonly string[] = Object.values(OPTION_GROUPS)
  .flatMap(group => Object.values(group))
  .flatMap(({ gate }) => gate ?? []);

/** They have no variables, because etcd has none of these flags. */
export const KUBERNETES_FLAGS: readonly StartFlag[] = (
  [
    { kind: 'boolean', flag: 'kubernetes', common: true, help: 'run a Kubernetes API server on the cluster' },
    {
      kind: 'list',
      flag: 'manifests',
      placeholder: 'PATH,…',
      isRepeatable: true,
      help: 'create the objects of these files or directories',
    },
    { kind: 'boolean', flag: 'controllers', help: 'run kube-controller-manager and kube-scheduler' },
    { kind: 'boolean', flag: 'garbage-collection', default: true, help: 'delete objects whose owners are gone' },
    { kind: 'boolean', flag: 'namespace-deletion', default: true, help: 'empty and remove deleted namespaces' },
    { kind: 'boolean', flag: 'simulated-node', default: true, help: 'schedule pods and report them as running' },
    {
      kind: 'boolean',
      flag: 'service-accounts',
      default: true,
      help: 'create the default service account of each namespace',
    },
    { kind: 'boolean', flag: 'watch-cache', help: "enable the API server's watch cache" },
    {
      kind: 'text',
      flag: 'kubernetes-version',
      placeholder: 'VERSION',
      help: 'installed release to run, such as 1.34',
    },
    { kind: 'number', flag: 'kubernetes-port', defaultText: 'a free port', help: 'port of the API server' },
    {
      kind: 'text',
      flag: 'apiserver-flag',
      placeholder: 'NAME=VALUE',
      isRepeatable: true,
      help: 'flag of kube-apiserver; may be repeated',
    },
  ] satisfies StartFlag[]
).map(spec => ({ ...spec, noVariable: true }));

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
      noVariable: true,
      help: 'keep the lab closed; on a terminal, start opens it',
    },
  ],
  Kubernetes: KUBERNETES_FLAGS,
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
