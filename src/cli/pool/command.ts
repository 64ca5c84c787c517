/** `kvorum pool`: lends clusters to the process that has started it, until its standard input closes. */
import { isatty } from 'node:tty';
import { invalidOption } from '../../base/start-error.js';
import { openStandardOutput } from '../../host/logger.js';
import { Workspace } from '../../host/workspace/workspace.js';
import { openPool } from '../../pool/server.js';
import { TIMER_MS_MAX } from '../../runtime/clock.js';
import { leaveProcessGroup } from '../../runtime/system-calls.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { parseArguments } from '../args/parse.js';
import type { Printer } from '../terminal/printer.js';

const flags = {
  'max-clusters': {
    kind: 'integer',
    min: 1,
    defaultText: 'as many as fit into memory',
    variable: 'KVORUM_POOL_MAX_CLUSTERS',
    help: 'maximum number of clusters; also KVORUM_POOL_MAX_CLUSTERS',
  },
  timeout: {
    kind: 'duration',
    min: 0,
    max: TIMER_MS_MAX,
    default: 120_000,
    variable: 'KVORUM_POOL_TIMEOUT',
    help: 'how long a caller waits while all clusters are in use; also KVORUM_POOL_TIMEOUT',
  },
  ...helpFlags,
} as const satisfies FlagTable;

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'];

const help: HelpText = {
  usage: ['pool [flags]'],
  about:
    'Lends a clean cluster to each test. The files from kvorum fixture start it. It prints its URL, and exits when its ' +
    'standard input closes. POST /clusters takes cluster options as JSON, and responds with a line that has the ' +
    'endpoints and the lab. The caller has the cluster until it closes the response.',
  examples: [
    'kvorum pool',
    'kvorum pool --max-clusters 4 --timeout 5m',
    'curl -N "$URL/clusters" -d \'{"members":1}\'',
  ],
  groups: { Flags: flags },
};

/** Runs the command, and ends the process. Rejects with StartError for invalid arguments. */
export async function poolCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, words } = parseArguments(args, flags);
  if (printHelp(values, help, print)) return 0;
  if (words.length > 0) throw invalidOption(`pool takes only flags, got ${words[0]}; see kvorum pool --help`);
  const stopSignals = isatty(0) ? STOP_SIGNALS : detachFromTests();
  // Its watchdog removes the clusters' data after a `kill -9`.
  new Workspace('pool');
  const pool = await openPool(
    { clustersMax: values['max-clusters'], timeoutMs: values.timeout },
    openStandardOutput('stderr'),
  );
  // The parent may have been killed already.
  process.stdout.on('error', () => {});
  const stopped = new Promise(resolve => {
    process.stdin.on('end', resolve).on('error', resolve).resume();
    for (const signal of stopSignals) process.on(signal, resolve);
  });
  print.out(`${pool.url}\n`);
  await stopped;
  await pool.close();
  // The exit removes the clusters in any state, whereas closing one waits for its start, its reset and its clients.
  process.exit(0);
}

/**
 * Shields the pool from the signals of the test process, which may survive them: Ctrl-C at a debugger's prompt, or a test
 * of a signal handler. Returns the signals that still stop the pool.
 */
function detachFromTests(): readonly string[] {
  if (leaveProcessGroup()) return STOP_SIGNALS;
  for (const signal of ['SIGINT', 'SIGBREAK', 'SIGQUIT']) process.on(signal, () => {});
  return ['SIGTERM', 'SIGHUP'];
}
