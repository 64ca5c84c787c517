/**
 * `kvorum --help`: what there is, and the flags that most people need; `--help-all`: every flag of `start`.
 */
import { commonFlags, flagGroups, variableOf } from './flags.js';
import { type FlagTable, type Row, sections } from './help.js';

const commands: readonly Row[] = [
  ['start', 'run a cluster until Ctrl-C; the default'],
  ['exec', 'run a command beside a cluster of its own'],
  ['get, put, del, txn', 'read and write keys, as etcdctl does'],
  ['watch, lease, lock', 'the same of changes, leases and locks'],
  ['member', 'list, add, remove, promote, replace and recover members'],
  ['snapshot', 'save, check and restore snapshots, of etcd too'],
  ['lab', 'break and mend a cluster that was started with --lab'],
  ['move-out', 'move to etcd on machines of its own'],
  ['bench', 'measure a cluster, or compare two'],
  ['dashboards', 'write files for Prometheus and Grafana'],
];

export function startHelp(isWhole: boolean): string {
  const groups = Object.entries(flagGroups).map(([title, flags]): readonly [string, Row[]] => [
    title,
    flags
      .filter(({ name }) => isWhole || commonFlags.includes(name))
      .map(({ name, placeholder, help }) => [`--${name} ${placeholder}`.trimEnd(), help]),
  ]);
  const common: readonly [string, Row[]] = ['Flags', groups.flatMap(([, rows]) => rows)];
  return [
    'usage: kvorum [start] [flags]',
    '       kvorum COMMAND --help',
    '',
    'A whole etcd cluster in one process.',
    '',
    '  kvorum                         # three members, data in kvorum.data',
    '  kvorum --ephemeral --port 0    # temporary data, free ports',
    '  kvorum exec -- go test ./...   # a cluster for as long as a command runs',
    ...sections(isWhole ? groups : [['Commands', commands], common]),
    '',
    `Every flag is also an environment variable: --data-dir is ${variableOf('data-dir')}.`,
    '',
  ].join('\n');
}

/** The flags of `start` for the help text of a verb that takes them, too, less those that it explains itself. */
export function startFlags(explained: FlagTable): Record<string, FlagTable> {
  const tables = Object.entries(flagGroups).map(([title, flags]) => {
    const rest = flags.filter(({ name }) => !Object.hasOwn(explained, name));
    const table: FlagTable = Object.fromEntries(
      rest.map(({ name, placeholder, help }) => [name, { type: 'string', placeholder, help }]),
    );
    return [title, table] as const;
  });
  return Object.fromEntries(tables.filter(([, table]) => Object.keys(table).length > 0));
}
