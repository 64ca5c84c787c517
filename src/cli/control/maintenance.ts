/** `kvorum compaction`, `defrag` and `alarm`: the single steps of `kvorum reclaim`. */
import { formatGoDuration } from '../../base/go-format.js';
import { EtcdError } from '../../client/client.js';
import { Method } from '../../wire/methods.js';
import { decode, encode, enums } from '../../wire/schema.js';
import type { FlagTable } from '../args/flag.js';
import { oneOf } from '../args/parse.js';
import { parseDecimalInt64 } from '../args/values.js';
import type { Subcommand } from './command.js';
import { ControlError, ExitCode } from './errors.js';

const compactionFlags = {
  physical: { kind: 'boolean', help: 'wait until the old revisions are removed from the store' },
} as const satisfies FlagTable;

export const compactionSubcommand: Subcommand<typeof compactionFlags> = {
  usage: 'compact REVISION [flags]',
  about: 'Discards the history before REVISION. kvorum reclaim also defragments, and clears the NOSPACE alarm.',
  examples: ['kvorum compact 1234', 'kvorum compact 1234 --physical', 'kvorum compaction 1234'],
  flags: compactionFlags,
  async run({ connect, print, callOptions, words, values }) {
    const [word, ...others] = words;
    if (word === undefined || others.length > 0) {
      throw new ControlError(ExitCode.BadArguments, 'compaction command needs 1 argument');
    }
    const revision = parseDecimalInt64(word);
    if (revision === undefined) throw new ControlError(ExitCode.Error, `the revision must be an integer, got ${word}`);
    const request = encode('etcdserverpb.CompactionRequest', { revision, physical: values.physical });
    await (await connect()).channel.unary(Method.KvCompact, request, callOptions);
    print.out(`compacted revision ${revision}\n`);
    return 0;
  },
};

const defragFlags = {
  cluster: { kind: 'boolean', help: 'use the client URLs of all members, instead of the endpoints' },
} as const satisfies FlagTable;

export const defragSubcommand: Subcommand<typeof defragFlags> = {
  usage: 'defrag [flags]',
  about: 'Defragments the member at each endpoint, which returns the space that compactions have freed to the disk.',
  examples: [
    'kvorum defrag',
    'kvorum defrag --command-timeout 1m',
    'kvorum defrag --cluster --endpoints 10.0.0.1:2379',
  ],
  flags: defragFlags,
  async run({ findServer, connect, print, callOptions, words, values }) {
    if (words.length > 0) throw new ControlError(ExitCode.BadArguments, 'defrag command accepts no arguments');
    const server = await findServer();
    const members = values.cluster ? await (await connect(server)).memberList(callOptions) : undefined;
    let exitCode = 0;
    for (const endpoint of members?.flatMap(({ clientUrls }) => clientUrls) ?? server.endpoints) {
      const client = await connect({ ...server, endpoints: [endpoint] });
      const startMs = performance.now();
      const describe = (): string => `etcd member[${endpoint}]. took ${formatGoDuration(performance.now() - startMs)}`;
      try {
        await client.defragment(callOptions);
        print.out(`Finished defragmenting ${describe()}\n`);
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        print.error(`Failed to defragment ${describe()}. (${error.message})\n`);
        exitCode = ExitCode.Error;
      }
    }
    return exitCode;
  },
};

export const alarmSubcommand: Subcommand<Record<never, never>> = {
  usage: 'alarm list | disarm',
  about: 'Lists or clears the alarms NOSPACE and CORRUPT. An alarm whose cause remains is raised again.',
  examples: ['kvorum alarm list', 'kvorum alarm list -w json', 'kvorum alarm disarm'],
  flags: {},
  async run({ connect, output, callOptions, words }) {
    const action = oneOf('alarm', ['list', 'disarm'], words[0]);
    if (words.length > 1) throw new ControlError(ExitCode.BadArguments, `alarm ${action} command accepts no arguments`);
    const client = await connect();
    if (action === 'list') {
      const response = await client.channel.unary(Method.Alarm, new Uint8Array(0), callOptions);
      output.alarms(decode('etcdserverpb.AlarmResponse', response));
      return 0;
    }
    const types = enums['etcdserverpb.AlarmType'];
    const cleared = await client.disarm(callOptions);
    output.alarms({ alarms: cleared.map(({ memberId, type }) => ({ memberID: memberId, alarm: types[type] })) });
    return 0;
  },
};
