/** The flags of `kvorum start`: those of the option schema, and the few that are not a cluster option. */
import { formatDuration } from '../../base/duration.js';
import type { OptionSpec } from '../../host/config/option-spec.js';
import { OPTION_GROUPS } from '../../host/config/schema.js';
import { type Flag, type FlagTable, variableOf } from './flag.js';

const SPECS: readonly OptionSpec[] = Object.values(OPTION_GROUPS).flatMap(group => Object.values(group));

/** The feature gates that set an option. All of them are alpha gates in etcd. */
export const FEATURE_GATES: readonly string[] = SPECS.flatMap(({ gate }) => gate ?? []);

/** They have no variables, because etcd has none of these flags. */
export const KUBERNETES_FLAGS = {
  kubernetes: { kind: 'boolean', help: 'run a Kubernetes API server on the cluster' },
  manifests: {
    kind: 'text',
    placeholder: 'PATH,…',
    isRepeatable: true,
    help: 'create the objects of these files or directories',
  },
  controllers: { kind: 'boolean', help: 'run kube-controller-manager and kube-scheduler' },
  'garbage-collection': { kind: 'boolean', default: true, help: 'delete objects whose owners are gone' },
  'namespace-deletion': { kind: 'boolean', default: true, help: 'empty and remove deleted namespaces' },
  'simulated-node': { kind: 'boolean', default: true, help: 'schedule pods and report them as running' },
  'service-accounts': { kind: 'boolean', default: true, help: 'create the default service account of each namespace' },
  'watch-cache': { kind: 'boolean', help: "enable the API server's watch cache" },
  'kubernetes-version': { kind: 'text', placeholder: 'VERSION', help: 'installed release to run, such as 1.34' },
  'kubernetes-port': {
    kind: 'integer',
    min: 0,
    max: 65_535,
    defaultText: 'a free port',
    help: 'port of the API server',
  },
  'apiserver-flag': {
    kind: 'text',
    placeholder: 'NAME=VALUE',
    isRepeatable: true,
    help: 'flag of kube-apiserver; may be repeated',
  },
} as const satisfies FlagTable;

/** The lab can break the cluster, so an inherited environment must not enable it. */
export const LAB_FLAGS = {
  lab: { kind: 'boolean', help: 'serve the fault injection API and web console' },
  'no-lab': { kind: 'boolean', help: 'keep the lab closed; on a terminal, start opens it' },
} as const satisfies FlagTable;

export const START_HELP_FLAGS = {
  help: { kind: 'boolean', short: 'h', help: 'show the common flags' },
  'help-all': { kind: 'boolean', help: 'show all flags' },
  version: { kind: 'boolean', help: 'print the version' },
} as const satisfies FlagTable;

/** The flags by section of `--help-all`. */
export const START_FLAG_GROUPS: Readonly<Record<string, FlagTable>> = {
  ...Object.fromEntries(Object.entries(OPTION_GROUPS).map(([title, group]) => [title, toFlags(Object.values(group))])),
  'Feature gates': toFlags([
    {
      kind: 'text',
      flag: 'feature-gates',
      placeholder: 'GATES',
      help: `NAME=true,…: ${FEATURE_GATES.join(', ')}, AllAlpha`,
    },
  ]),
  Lab: LAB_FLAGS,
  Kubernetes: KUBERNETES_FLAGS,
  Help: START_HELP_FLAGS,
};

export const START_FLAGS: FlagTable = Object.assign({}, ...Object.values(START_FLAG_GROUPS));

/** The names of the flags that `--help` shows. */
export const COMMON_START_FLAGS: readonly string[] = [
  ...SPECS.flatMap(({ flag, common }) => (common && flag) || []),
  'lab',
  'kubernetes',
  ...Object.keys(START_HELP_FLAGS),
];

/** Returns the option that a flag sets. */
export function findOption(name: string): OptionSpec | undefined {
  return SPECS.find(({ flag }) => flag === name);
}

/** Formats the commands' default as it would be written on a command line. Empty if there is no constant default. */
export function formatDefault({ kind, commandDefault, default: libraryDefault }: OptionSpec): string {
  const value = commandDefault ?? libraryDefault;
  if (value === undefined) return kind === 'boolean' ? 'false' : '';
  return kind === 'duration' ? formatDuration(value as number) : String(value);
}

/** The flags have no defaults and no ranges, because the cluster applies those of its options. */
function toFlags(specs: readonly OptionSpec[]): FlagTable {
  const flags: Record<string, Flag> = {};
  for (const spec of specs) {
    const { flag: name, kind, help, placeholder, noVariable, defaultText = formatDefault(spec) } = spec;
    if (name === undefined) continue;
    flags[name] = {
      kind: kind === 'number' ? 'integer' : kind,
      help,
      defaultText,
      ...(placeholder !== undefined && { placeholder }),
      ...(!noVariable && { variable: variableOf(name), conflictsWithVariable: true }),
    };
  }
  return flags;
}
