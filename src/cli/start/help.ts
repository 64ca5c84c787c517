/** The help of `kvorum start`: `--help` lists the commands and the common flags, `--help-all` lists every flag. */

import { type FlagTable, type Row, sections, wrapped } from '../args/help.js';
import {
  describeFlag,
  KUBERNETES_FLAGS,
  placeholderOf,
  START_FLAG_GROUPS,
  START_FLAGS,
  variableOf,
} from '../args/start-flags.js';

const COMMANDS: readonly Row[] = [
  ['start', 'run a cluster until Ctrl-C; the default'],
  ['status', 'show the members and the health of a cluster'],
  ['exec', 'run a command against a temporary cluster'],
  ['get, put, del, txn', 'read and write keys, as etcdctl does'],
  ['watch, lease, lock', 'watch keys, manage leases and acquire locks'],
  ['member', 'list, add, remove, promote, replace and recover members'],
  ['snapshot', 'save, check and restore snapshots of kvorum or etcd'],
  ['lab, trace', 'inject faults into a cluster, and print its requests'],
  ['kubernetes', 'install the programs that --kubernetes runs'],
  ['migrate', 'migrate to a multi-machine etcd cluster'],
  ['bench, dashboards', 'benchmark a cluster, and show it in Grafana'],
];

export function startHelp(showAll: boolean): string {
  const groups = Object.entries(START_FLAG_GROUPS).map(([title, flags]): readonly [string, Row[]] => [
    title,
    flags
      .filter(({ common }) => showAll || common)
      .map(spec => [`--${spec.flag} ${placeholderOf(spec)}`.trimEnd(), describeFlag(spec)]),
  ]);
  const common: readonly [string, Row[]] = ['Flags', groups.flatMap(([, rows]) => rows)];
  const withoutVariable = START_FLAGS.filter(spec => spec.noVariable && !KUBERNETES_FLAGS.includes(spec)).map(
    ({ flag }) => `--${flag}`,
  );
  return [
    'usage: kvorum [start] [flags]',
    '       kvorum COMMAND --help',
    '',
    'A whole etcd cluster in one process.',
    '',
    '  kvorum                         # three members, data in kvorum.data',
    '  kvorum --ephemeral --port 0    # temporary data, free ports',
    '  kvorum exec -- go test ./...   # a cluster for as long as a command runs',
    ...sections(showAll ? groups : [['Commands', COMMANDS], common]),
    '',
    ...wrapped(
      `Flags can be set by environment variables (--data-dir is ${variableOf('data-dir')}), except ${withoutVariable.join(', ')} and those of Kubernetes.`,
      80,
    ),
    '',
  ].join('\n');
}

/** Returns the flags of `start` for the help of a subcommand that also accepts them, except those in `explained`. */
export function startFlags(explained: FlagTable): Record<string, FlagTable> {
  const tables = Object.entries(START_FLAG_GROUPS).map(([title, flags]) => {
    const rest = flags.filter(({ flag }) => !Object.hasOwn(explained, flag));
    const table: FlagTable = Object.fromEntries(
      rest.map(spec => [spec.flag, { type: 'string', placeholder: placeholderOf(spec), help: describeFlag(spec) }]),
    );
    return [title, table] as const;
  });
  return Object.fromEntries(tables.filter(([, table]) => Object.keys(table).length > 0));
}
