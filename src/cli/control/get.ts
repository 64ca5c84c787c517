/** `kvorum get KEY [RANGE_END]`: reads a key or a range of keys. */

import { ProtoReader } from '../../base/proto.js';
import { readRangeChunks } from '../../client/kv/range-chunks.js';
import { Method } from '../../wire/methods.js';
import { encode, enums } from '../../wire/schema.js';
import type { FlagTable, FlagValues } from '../args/flag.js';
import { targetFlags } from '../connect/running-cluster.js';
import { exitWhenOutputCloses } from '../terminal/closed-output.js';
import type { Invocation, Subcommand } from './command.js';
import { printRange } from './decoded-output.js';
import { ControlError, ExitCode } from './errors.js';
import { type PagedRange, toPagedRange } from './paged-range.js';
import { conflictError, encodeWords, isSerializable, toRange } from './requests.js';

const { NONE, ...ORDERS } = enums['etcdserverpb.RangeRequest.SortOrder'];
const { MOD, ...TARGETS } = enums['etcdserverpb.RangeRequest.SortTarget'];
const SORT_ORDERS = { '': NONE, ...ORDERS };
const SORT_TARGETS = { '': TARGETS.KEY, MODIFY: MOD, ...TARGETS };

export const getFlags = {
  prefix: { kind: 'boolean', help: 'read all keys with the prefix KEY' },
  'from-key': { kind: 'boolean', help: 'read all keys greater than or equal to KEY' },
  limit: { kind: 'int64', help: 'maximum number of keys' },
  rev: { kind: 'int64', help: 'read at this revision' },
  'keys-only': { kind: 'boolean', help: 'return only the keys' },
  'count-only': { kind: 'boolean', help: 'return only the count; requires -w fields' },
  'print-value-only': { kind: 'boolean', help: 'print only the values' },
  'sort-by': { kind: 'text', placeholder: 'FIELD', help: 'CREATE, KEY, MODIFY, VALUE or VERSION' },
  order: { kind: 'text', placeholder: 'ORDER', help: 'ASCEND or DESCEND' },
  stream: { kind: 'boolean', help: 'stream the result in chunks, for large ranges' },
  consistency: { kind: 'text', placeholder: 'l|s', help: 'linearizable (default) or serializable' },
  'min-create-rev': { kind: 'int64', help: 'minimum create revision' },
  'max-create-rev': { kind: 'int64', help: 'maximum create revision' },
  'min-mod-rev': { kind: 'int64', help: 'minimum mod revision' },
  'max-mod-rev': { kind: 'int64', help: 'maximum mod revision' },
} as const satisfies FlagTable;

const flags = {
  ...getFlags,
  snapshot: { kind: 'text', help: 'read a snapshot file instead of a running cluster' },
} as const satisfies FlagTable;

type GetInvocation = Invocation<typeof flags>;

export const getSubcommand: Subcommand<typeof flags> = {
  usage: 'get KEY [RANGE_END] [flags]',
  about:
    'Reads a key, or the keys from KEY up to RANGE_END. Kubernetes objects are decoded with -w yaml, and on a terminal.',
  examples: [
    'kvorum get greeting',
    'kvorum get --prefix config/ --keys-only',
    'kvorum get /registry/pods/default/web -w yaml --snapshot backup.db',
  ],
  printsYaml: true,
  flags,
  async run(invocation) {
    const { values, words } = invocation;
    const request = encode('etcdserverpb.RangeRequest', toRangeRequest(values, encodeWords(words)));
    const path = values.snapshot;
    const responses = await (path === undefined ? read(invocation, request) : readFile(invocation, path, request));
    await show(invocation, toPagedRange(responses));
    return 0;
  },
};

/** As in etcdctl, the errors of the output flags follow the request. */
async function show(invocation: GetInvocation, range: PagedRange): Promise<void> {
  const { format, isValueOnly } = invocation.output.style;
  if (invocation.values['count-only'] && format !== 'fields') {
    throw new ControlError(ExitCode.BadArguments, '--count-only is only for `--write-out=fields`');
  }
  if (isValueOnly && format !== 'simple') {
    throw new ControlError(ExitCode.BadArguments, 'print-value-only is only for `--write-out=simple`');
  }
  exitWhenOutputCloses();
  await printRange(invocation, range);
}

/** Returns the encoded response, or with --stream its chunks. */
async function read({ connect, callOptions, values }: GetInvocation, request: Uint8Array): Promise<Uint8Array[]> {
  const client = await connect();
  if (!values.stream) return [await client.channel.unary(Method.KvRange, request, callOptions)];
  const chunks: Uint8Array[] = [];
  for await (const message of readRangeChunks(client.channel, request, callOptions)) {
    // The one field of a RangeStreamResponse is a RangeResponse. A newer server may add others, which are skipped.
    const reader = new ProtoReader(message);
    while (reader.more()) {
      const tag = reader.tag();
      if (tag >>> 3 === 1) chunks.push(reader.bytes());
      else reader.skip(tag);
    }
  }
  return chunks;
}

async function readFile({ given }: GetInvocation, path: string, request: Uint8Array): Promise<Uint8Array[]> {
  const other = Object.keys(targetFlags).find(flag => given.has(flag));
  if (other !== undefined) {
    throw new ControlError(
      ExitCode.BadArguments,
      `--snapshot and --${other} are mutually exclusive; remove one of them`,
    );
  }
  if (path === '') throw new ControlError(ExitCode.BadArguments, '--snapshot needs the path of a file');
  const { readSnapshotRange } = await import('./snapshot-range.js');
  return [encode('etcdserverpb.RangeResponse', readSnapshotRange(path, request))];
}

/** Converts the arguments to a request. Throws ControlError. */
export function toRangeRequest(values: FlagValues<typeof getFlags>, words: readonly Uint8Array[]) {
  const range = toRange('get', values, words);
  if (values['keys-only'] && values['count-only']) throw conflictError('--keys-only', '--count-only');
  const serializable = isSerializable(values.consistency);
  return {
    ...range,
    limit: values.limit ?? 0n,
    revision: toRevision(values.rev),
    sort_order: parseChoice(SORT_ORDERS, values.order, 'order'),
    sort_target: parseChoice(SORT_TARGETS, values['sort-by'], 'target'),
    serializable,
    keys_only: values['keys-only'],
    count_only: values['count-only'],
    min_create_revision: toRevision(values['min-create-rev']),
    max_create_revision: toRevision(values['max-create-rev']),
    min_mod_revision: toRevision(values['min-mod-rev']),
    max_mod_revision: toRevision(values['max-mod-rev']),
  };
}

/** As in etcdctl, a negative revision is no revision. */
function toRevision(given = 0n): bigint {
  return given > 0n ? given : 0n;
}

function parseChoice(choices: Readonly<Record<string, number>>, given: string | undefined, what: string): number {
  const choice = choices[given?.toUpperCase() ?? ''];
  if (typeof choice !== 'number') throw new ControlError(ExitCode.BadFeature, `bad sort ${what} ${given}`);
  return choice;
}
