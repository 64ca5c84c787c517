/**
 * `kvorum watch KEY [RANGE_END] [-- COMMAND ARGS…]`: prints events as they arrive, and optionally runs a command for
 * each. The command finds the event in ETCD_WATCH_REVISION, _EVENT_TYPE, _KEY and _VALUE.
 */
import { createInterface } from 'node:readline';
import { quote } from '../../base/escape.js';
import { EtcdError, type KeyValue, type Watch, type WatchEvent } from '../../client/client.js';
import { readVariable } from '../args/arguments.js';
import { exitWhenOutputCloses } from '../terminal/closed-output.js';
import { runUserCommand } from '../user-command.js';
import { type Arguments, type Invocation, parseArguments, parseIntegerFlag, type Subcommand } from './command.js';
import { printEvents } from './decoded-output.js';
import { ControlError, ExitCode } from './errors.js';
import { parseRange } from './get.js';
import { splitWords } from './go-text.js';

export const watchSubcommand: Subcommand = {
  usage: 'watch KEY [RANGE_END] [flags] [-- COMMAND ARGS…]',
  about:
    'Prints events as they arrive. COMMAND runs for each event and gets ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY, ' +
    'ETCD_WATCH_VALUE and ETCD_WATCH_REVISION. Kubernetes objects are decoded with -w yaml, and on a terminal.',
  examples: ['kvorum watch greeting', 'kvorum watch --prefix config/ --rev 1', 'kvorum watch greeting -- ./reload.sh'],
  runsCommand: true,
  printsYaml: true,
  flags: {
    prefix: { type: 'boolean', help: 'watch all keys with the prefix KEY' },
    'from-key': { type: 'boolean', help: 'watch all keys greater than or equal to KEY' },
    rev: { type: 'string', placeholder: 'N', help: 'revision to start at' },
    'prev-kv': { type: 'boolean', help: 'also print the previous key and value' },
    'progress-notify': { type: 'boolean', help: 'request periodic progress notifications' },
    interactive: { type: 'boolean', short: 'i', help: 'read watch and progress commands from stdin' },
  },
  async run(invocation) {
    const { print, values, command } = invocation;
    exitWhenOutputCloses();
    if (values.interactive === true) return await watchLines(invocation);
    const reason = await show(open(invocation, invocation), invocation, command);
    if (reason === undefined) return 0;
    print.error(reason);
    throw new ControlError(ExitCode.Interrupted, 'watch is canceled by the server');
  },
};

/**
 * Runs `watch -i`. Each line `watch KEY [RANGE_END] [flags] [-- COMMAND ARGS…]` starts another watch, and `progress`
 * requests a progress notification from all of them. As in etcdctl, the end of the input is an error.
 */
async function watchLines(invocation: Invocation): Promise<never> {
  return await new Promise((_, reject) => {
    readLines(invocation, reject).catch(reject);
  });
}

async function readLines(invocation: Invocation, fail: (error: Error) => void): Promise<never> {
  const { print } = invocation;
  const watches: Watch[] = [];
  try {
    for await (const line of createInterface({ input: process.stdin })) {
      const [subcommand, ...words] = splitWords(line);
      const reportInvalid = (reason: string): void => print.error(`Invalid command ${line} (${reason})\n`);
      if (subcommand === 'progress') {
        for (const watch of watches) watch.requestProgress();
      } else if (subcommand !== 'watch') {
        reportInvalid('only watch and progress are supported');
      } else if (words.length === 0 && keysFromEnvironment().length === 0) {
        reportInvalid('command type or key is not provided');
      } else {
        const dashes = words.indexOf('--');
        const own = readLine(dashes === -1 ? words : words.slice(0, dashes));
        const command = dashes === -1 ? [] : words.slice(dashes + 1);
        try {
          const watch = open(invocation, own);
          watches.push(watch);
          show(watch, invocation, command).then((reason = '') => print.error(reason), fail);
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
function readLine(words: readonly string[]): Arguments {
  try {
    return parseArguments(words, watchSubcommand.flags);
  } catch (error) {
    throw new ControlError(ExitCode.BadArguments, (error as Error).message);
  }
}

function keysFromEnvironment(): string[] {
  const names = ['ETCDCTL_WATCH_KEY', 'ETCDCTL_WATCH_RANGE_END'];
  return names.map(name => readVariable(process.env, name)).filter(word => word !== undefined);
}

/** Starts a watch. Throws ControlError for an invalid range. */
function open({ client }: Invocation, { values, words }: Arguments): Watch {
  const startRevision = parseIntegerFlag(values, 'rev');
  return client.watch(parseRange('watch', values, words.length > 0 ? words : keysFromEnvironment()), {
    ...(startRevision > 0 ? { startRevision } : {}),
    previous: values['prev-kv'] === true,
    progressNotify: values['progress-notify'] === true,
  });
}

/** Prints events until the watch ends. Returns the reason if the server canceled it. */
async function show(watch: Watch, invocation: Invocation, command: readonly string[]): Promise<string | undefined> {
  try {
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
    if (error instanceof EtcdError) return `watch was canceled (${error.message})\n`;
    throw error;
  }
  return undefined;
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
