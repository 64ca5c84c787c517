/**
 * `kvorum watch KEY [RANGE_END] [-- COMMAND ARGS…]`: prints events as they arrive, and optionally runs a command for
 * each. The command finds the event in ETCD_WATCH_REVISION, _EVENT_TYPE, _KEY and _VALUE.
 */

import { quote } from '../../base/escape.js';
import { type EtcdClient, EtcdError, type KeyValue, type Watch, type WatchEvent } from '../../client/client.js';
import { CompactedError } from '../../client/errors.js';
import { runUserCommand } from '../../runtime/user-command.js';
import { Method } from '../../wire/methods.js';
import { decode } from '../../wire/schema.js';
import type { FlagTable, FlagValues } from '../args/flag.js';
import { parseArguments, readVariable } from '../args/parse.js';
import { exitWhenOutputCloses } from '../terminal/closed-output.js';
import { ETCDCTL_DIALECT, type Invocation, type Subcommand } from './command.js';
import { printEvents } from './decoded-output.js';
import { ControlError, ExitCode } from './errors.js';
import { decodeWord, readLine, splitWords, toBytes, toText } from './lines.js';
import { encodeWords, toRange } from './requests.js';

const flags = {
  prefix: { kind: 'boolean', help: 'watch all keys with the prefix KEY' },
  'from-key': { kind: 'boolean', help: 'watch all keys greater than or equal to KEY' },
  rev: { kind: 'integer', min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER, help: 'revision to start at' },
  'prev-kv': { kind: 'boolean', help: 'also print the previous key and value' },
  'progress-notify': { kind: 'boolean', help: 'request periodic progress notifications' },
  interactive: { kind: 'boolean', short: 'i', help: 'read watch and progress commands from stdin' },
} as const satisfies FlagTable;

export const watchSubcommand: Subcommand<typeof flags> = {
  usage: 'watch KEY [RANGE_END] [flags] [-- COMMAND ARGS…]',
  about:
    'Prints events as they arrive. COMMAND runs for each event and gets ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY, ' +
    'ETCD_WATCH_VALUE and ETCD_WATCH_REVISION. Kubernetes objects are decoded with -w yaml, and on a terminal.',
  examples: ['kvorum watch greeting', 'kvorum watch --prefix config/ --rev 1', 'kvorum watch greeting -- ./reload.sh'],
  runsCommand: true,
  printsYaml: true,
  flags,
  async run(invocation) {
    const { connect, print, values, words, command } = invocation;
    exitWhenOutputCloses();
    if (values.interactive) return await watchLines(await connect(), invocation);
    const open = prepareWatch(values, encodeWords(words));
    const reason = await show(await connect(), open, invocation, command);
    if (reason === undefined) return 0;
    print.error(reason);
    throw new ControlError(ExitCode.Interrupted, 'watch is canceled by the server');
  },
};

/**
 * Runs `watch -i`. Each line `watch KEY [RANGE_END] [flags] [-- COMMAND ARGS…]` starts another watch, and `progress`
 * requests a progress notification from all of them. As in etcdctl, the end of the input is an error.
 */
async function watchLines(client: EtcdClient, invocation: Invocation): Promise<never> {
  return await new Promise((_, reject) => {
    readLines(client, invocation, reject).catch(reject);
  });
}

async function readLines(client: EtcdClient, invocation: Invocation, fail: (error: Error) => void): Promise<never> {
  const { print } = invocation;
  const watches: Watch[] = [];
  try {
    for (let line = await readLine(); line !== undefined; line = await readLine()) {
      const [subcommand, ...args] = splitWords(line);
      const reportInvalid = (reason: string): void => print.error(`Invalid command ${toText(line)} (${reason})\n`);
      if (subcommand === 'progress') {
        for (const watch of watches) watch.requestProgress();
      } else if (subcommand !== 'watch') {
        reportInvalid('only watch and progress are supported');
      } else if (args.length === 0 && keysFromEnvironment().length === 0) {
        reportInvalid('command type or key is not provided');
      } else {
        const { values, words, command } = parseLine(args);
        try {
          const open = prepareWatch(values, words.map(toBytes));
          show(client, open, invocation, command.map(decodeWord), watches).then(
            (reason = '') => print.error(reason),
            fail,
          );
        } catch (error) {
          if (!(error instanceof ControlError)) throw error;
          reportInvalid(error.message);
        }
      }
    }
  } finally {
    for (const watch of watches) watch.cancel();
  }
  throw new ControlError(ExitCode.InvalidInput, 'error reading watch request line: EOF');
}

/** Parses one interactive line. As in etcdctl, an unknown flag ends all watches. */
function parseLine(args: readonly string[]) {
  try {
    return parseArguments(args, flags, { dialect: ETCDCTL_DIALECT, runsCommand: true });
  } catch (error) {
    throw new ControlError(ExitCode.BadArguments, toText((error as Error).message));
  }
}

function keysFromEnvironment(): string[] {
  const names = ['ETCDCTL_WATCH_KEY', 'ETCDCTL_WATCH_RANGE_END'];
  return names.map(name => readVariable(process.env, name)).filter(word => word !== undefined);
}

type OpenWatch = (client: EtcdClient) => Watch;

/** Returns a function that starts the watch. Throws ControlError for an invalid range. */
function prepareWatch(values: FlagValues<typeof flags>, words: readonly Uint8Array[]): OpenWatch {
  const { key, range_end: end } = toRange(
    'watch',
    values,
    words.length > 0 ? words : encodeWords(keysFromEnvironment()),
  );
  const { rev: startRevision = 0, 'prev-kv': previous, 'progress-notify': progressNotify } = values;
  const options = { ...(startRevision > 0 && { startRevision }), previous, progressNotify };
  return client => {
    // The server's response, for a request that the client does not send.
    if (startRevision < 0) throw new CompactedError(0);
    return client.watch(end.length === 0 ? key : { from: key, to: end }, options);
  };
}

/** Starts a watch, adds it to `watches`, and prints its events. Returns the reason if the server cancels it. */
async function show(
  client: EtcdClient,
  open: OpenWatch,
  invocation: Invocation,
  command: readonly string[],
  watches: Watch[] = [],
): Promise<string | undefined> {
  try {
    const watch = open(client);
    watches.push(watch);
    for await (const { header, events } of watch.batches()) {
      const { clusterId, memberId, revision, raftTerm } = header;
      const numbers = { revision: BigInt(revision), raft_term: BigInt(raftTerm) };
      await printEvents(invocation, {
        header: { cluster_id: clusterId, member_id: memberId, ...numbers },
        events: events.map(({ type, kv, previous }) => ({
          isDelete: type === 'delete',
          kv: toMessage(kv),
          ...(previous === undefined ? {} : { previous: toMessage(previous) }),
        })),
      });
      if (command.length > 0) for (const event of events) await runFor(event, revision, command);
    }
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    await printCancellation(client, invocation, error);
    return `watch was canceled (${error.message})\n`;
  }
  return undefined;
}

async function printCancellation(client: EtcdClient, { output, callOptions }: Invocation, error: EtcdError) {
  if (!['json', 'fields', 'protobuf'].includes(output.style.format)) return;
  if (!(error instanceof CompactedError) || error.compactRevision === 0) return output.watchCanceled(0);
  // The error lacks the header of the response. A member list has the same one.
  const empty = new Uint8Array(0);
  const list = await client.channel.unary(Method.MemberList, empty, callOptions).catch(() => empty);
  output.watchCanceled(error.compactRevision, decode('etcdserverpb.MemberListResponse', list).header);
}

function toMessage(kv: KeyValue) {
  return {
    key: kv.keyBytes,
    value: kv.valueBytes,
    create_revision: BigInt(kv.createRevision),
    mod_revision: BigInt(kv.modRevision),
    version: BigInt(kv.version),
    lease: kv.lease,
  };
}

/** Runs the command for one event and waits for it. Rejects with ControlError if it fails. */
async function runFor({ type, kv }: WatchEvent, revision: number, [program = '', ...args]: readonly string[]) {
  const env = {
    ...process.env,
    ETCD_WATCH_REVISION: String(revision),
    ETCD_WATCH_EVENT_TYPE: `"${type.toUpperCase()}"`,
    ETCD_WATCH_KEY: quote(kv.keyBytes),
    ETCD_WATCH_VALUE: quote(kv.valueBytes),
  };
  const failure = await runUserCommand(program, args, { env, stdio: ['ignore', 'inherit', 'inherit'] }).then(
    ({ exitCode, signal }) => (exitCode === 0 ? undefined : (signal ?? `exit status ${exitCode}`)),
    (error: Error) => error.message,
  );
  if (failure !== undefined) throw new ControlError(ExitCode.Error, `command "${program}" failed (${failure})`);
}
