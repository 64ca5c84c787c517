/** `kvorum top`: shows the busiest keys or clients of a running cluster, and each client's watches and leases. */
import { utf8Encode } from '../../base/bytes.js';
import { escapeJson } from '../../base/escape.js';
import { invalidOption } from '../../base/start-error.js';
import { TOP_DEPTH, TOP_GROUPINGS, TOP_SECONDS, type TopSample } from '../../base/top-sample.js';
import { describeSpace } from '../../lab/space.js';
import { TOP } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { parseArguments } from '../args/parse.js';
import { findTarget, targetFlags } from '../connect/running-cluster.js';
import { accessFlags } from '../connect/server.js';
import { formatQuota } from '../status/quota.js';
import { exitWhenOutputCloses } from '../terminal/closed-output.js';
import type { Printer } from '../terminal/printer.js';
import { createPaint } from '../terminal/style.js';
import { followStream } from '../trace/member-stream.js';
import { formatSample } from './report.js';
import { StoreMonitor } from './store-monitor.js';

const REDRAW_SECONDS = 2;
const SAMPLE_SECONDS = 5;
const NO_SCREEN = { rows: Number.POSITIVE_INFINITY, columns: Number.POSITIVE_INFINITY };

const flags = {
  by: { kind: 'text', placeholder: 'GROUP', choices: TOP_GROUPINGS, default: 'prefix', help: 'prefix, key or client' },
  depth: { kind: 'integer', ...TOP_DEPTH, help: 'group keys by their first N segments' },
  prefix: {
    kind: 'text',
    placeholder: 'PREFIX',
    default: '',
    help: 'count only the requests for keys with this prefix',
  },
  seconds: {
    kind: 'number',
    ...TOP_SECONDS,
    defaultText: `${SAMPLE_SECONDS} in a pipe`,
    help: 'print one sample of this duration',
  },
  json: { kind: 'boolean', help: 'print one sample as JSON' },
  ...targetFlags,
  ...helpFlags,
} as const satisfies FlagTable;

const help: HelpText = {
  usage: ['top [flags]'],
  about:
    'Shows the busiest keys or clients of a running kvorum cluster, the watches and leases of each client, and why ' +
    `the store is large. On a terminal, it redraws every ${REDRAW_SECONDS} seconds until Ctrl-C.`,
  examples: [
    'kvorum top --depth 2',
    'kvorum top --by key --prefix jobs/',
    'kvorum top --by client --seconds 10 --json',
  ],
  groups: { Flags: flags },
  rest: { 'TLS and authentication': accessFlags },
};

/** Runs the command and returns its exit code. Rejects with StartError, also when the cluster stops. */
export async function topCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, words } = parseArguments(args, { ...flags, ...accessFlags });
  if (printHelp(values, help, print)) return 0;
  if (words.length > 0) throw invalidOption(`top takes only flags, got ${words[0]}; use --prefix`);
  const { by, depth = 0 } = values;
  if (depth > 0 && by !== 'prefix') throw invalidOption(`--depth cannot be used with --by ${by}; omit one of them`);
  const redraws =
    print.isTerminal === true && values.seconds === undefined && !values.json && process.env.TERM !== 'dumb';
  const seconds = values.seconds ?? (redraws ? REDRAW_SECONDS : SAMPLE_SECONDS);
  const options = { by, depth, prefix: utf8Encode(values.prefix), interval_ms: Math.round(1_000 * seconds) };
  const target = await findTarget(values, process.env);
  const paint = createPaint(print.isTerminal === true);
  const store = new StoreMonitor(target);
  exitWhenOutputCloses();
  const onOpen = (isFirst: boolean): void =>
    print.error(`kvorum: ${isFirst ? '' : 'the connection was lost; again '}sampling requests for ${seconds} s\n`);
  for await (const message of followStream(target.server, TOP, encode('kvorumpb.TopRequest', options), onOpen)) {
    const { facts, growth } = await store.measure();
    const { json } = decode('kvorumpb.TopResponse', message);
    if (json === '') continue;
    const sample: TopSample = JSON.parse(json);
    const lines = formatSample(sample, formatQuota(facts, paint, growth), redraws ? measureScreen() : NO_SCREEN, paint);
    if (values.json) {
      const space = { space: describeSpace(facts, growth) || null, growthBytesPerSecond: growth ?? null };
      print.out(`${escapeJson(JSON.stringify({ ...sample, ...space }))}\n`);
    } else print.out(redraws ? formatRedraw(lines) : `${lines.join('\n')}\n`);
    if (!redraws) break;
  }
  return 0;
}

/** Leaves the last row to the cursor, so that the screen does not scroll. */
function measureScreen() {
  return { rows: Math.max(1, (process.stdout.rows || 24) - 1), columns: process.stdout.columns || 80 };
}

/** Overwrites the screen without wrapping long lines. It leaves no mode that an interrupted process must restore. */
function formatRedraw(lines: readonly string[]): string {
  return `\x1b[?7l\x1b[H${lines.map(line => `\x1b[K${line}\n`).join('')}\x1b[J\x1b[?7h`;
}
