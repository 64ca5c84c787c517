/** `kvorum get KEY [RANGE_END]`: a key or a range of keys. */
import type { Operation, Range, RangeOptions } from '../../client/client.js';
import { encodeRange } from '../../client/kv-requests.js';
import { readStream } from '../../client/server-stream.js';
import { Method } from '../../wire/methods.js';
import { decode, type Message } from '../../wire/schema.js';
import { type Arguments, type Invocation, numberOf, type Values, type Verb } from './command.js';
import { ControlError, ExitCode } from './errors.js';

type RangeResponse = Message<'etcdserverpb.RangeResponse'>;

const orders: Readonly<Record<string, boolean | undefined>> = { '': undefined, ASCEND: false, DESCEND: true };
const targets: Readonly<Record<string, RangeOptions['sortBy']>> = {
  ...{ '': undefined, CREATE: 'createRevision', KEY: 'key', MODIFY: 'modRevision', VALUE: 'value', VERSION: 'version' },
};

export const getVerb: Verb = {
  usage: 'get KEY [RANGE_END] [flags]',
  about: 'Reads a key, or the keys from KEY up to RANGE_END.',
  examples: ['kvorum get greeting', 'kvorum get --prefix config/ --keys-only', 'kvorum get greeting --rev 7 -w json'],
  flags: {
    prefix: { type: 'boolean', help: 'all keys that begin with KEY' },
    'from-key': { type: 'boolean', help: 'all keys from KEY on' },
    limit: { type: 'string', placeholder: 'N', help: 'at most so many keys' },
    rev: { type: 'string', placeholder: 'N', help: 'as they were at a revision' },
    'keys-only': { type: 'boolean', help: 'without values' },
    'count-only': { type: 'boolean', help: 'their number only, with -w fields' },
    'print-value-only': { type: 'boolean', help: 'without keys' },
    'sort-by': { type: 'string', placeholder: 'WHAT', help: 'CREATE, KEY, MODIFY, VALUE or VERSION' },
    order: { type: 'string', placeholder: 'ORDER', help: 'ASCEND or DESCEND' },
    stream: { type: 'boolean', help: 'in parts, however many keys there are' },
    consistency: { type: 'string', placeholder: 'l|s', help: 'linearizable (default) or serializable' },
    'min-create-rev': { type: 'string', placeholder: 'N', help: 'only keys created from a revision on' },
    'max-create-rev': { type: 'string', placeholder: 'N', help: 'only keys created up to a revision' },
    'min-mod-rev': { type: 'string', placeholder: 'N', help: 'only keys changed from a revision on' },
    'max-mod-rev': { type: 'string', placeholder: 'N', help: 'only keys changed up to a revision' },
  },
  async run(invocation) {
    const { output, values } = invocation;
    const { get, ...settings } = getOperation(invocation);
    const response = await read(invocation, encodeRange(get, settings));
    const { format } = output.style;
    if (values['count-only'] === true && format !== 'fields') {
      throw new ControlError(ExitCode.BadArguments, '--count-only is only for `--write-out=fields`');
    }
    if (output.style.isValueOnly && format !== 'simple') {
      throw new ControlError(ExitCode.BadArguments, 'print-value-only is only for `--write-out=simple`');
    }
    output.range(response);
    return 0;
  },
};

/** The answer as one message; with --stream it comes in several, of which the last has what is not keys. */
async function read({ client, brief, values }: Invocation, request: Uint8Array): Promise<RangeResponse> {
  if (values.stream !== true) {
    return decode('etcdserverpb.RangeResponse', await client.channel.unary(Method.KvRange, request, brief));
  }
  const parts: RangeResponse[] = [];
  for await (const message of readStream(client.channel, Method.KvRangeStream, request, brief)) {
    const part = decode('etcdserverpb.RangeStreamResponse', message).range_response;
    if (part !== undefined) parts.push(part);
  }
  const last = parts.at(-1) ?? decode('etcdserverpb.RangeResponse', new Uint8Array(0));
  return { ...last, kvs: parts.flatMap(({ kvs }) => kvs) };
}

/** What the arguments ask for; throws ControlError. */
export function getOperation({ values, words }: Arguments): Extract<Operation, { get: Range }> {
  const consistency = values.consistency ?? 'l';
  if (consistency !== 'l' && consistency !== 's') {
    throw new ControlError(ExitCode.BadFeature, `unknown consistency flag "${consistency}"`);
  }
  if (values['keys-only'] === true && values['count-only'] === true) {
    throw refusedTogether('--keys-only', '--count-only');
  }
  const descending = chosen(orders, values.order, 'order');
  const sortBy = chosen(targets, values['sort-by'], 'target');
  const revision = numberOf(values, 'rev');
  // etcdctl accepts negative numbers, which the client rejects. No key has revision 1, so that bound excludes all, too.
  const atLeastZero = (flag: string): number => Math.max(numberOf(values, flag), 0);
  const upperBound = (flag: string): number => (numberOf(values, flag) < 0 ? 1 : numberOf(values, flag));
  return {
    get: rangeOf('get', values, words),
    serializable: consistency === 's',
    limit: atLeastZero('limit'),
    ...(revision > 0 ? { revision } : {}),
    ...(sortBy === undefined ? {} : { sortBy }),
    ...(descending === undefined ? {} : { descending }),
    keysOnly: values['keys-only'] === true,
    countOnly: values['count-only'] === true,
    minCreateRevision: atLeastZero('min-create-rev'),
    maxCreateRevision: upperBound('max-create-rev'),
    minModRevision: atLeastZero('min-mod-rev'),
    maxModRevision: upperBound('max-mod-rev'),
  };
}

/** KEY [RANGE_END], --prefix or --from-key; throws ControlError. */
export function rangeOf(verb: string, values: Values, words: readonly string[]): Range {
  const [key, end, ...others] = words;
  if (key === undefined || others.length > 0) {
    throw new ControlError(
      ExitCode.BadArguments,
      `${verb} command needs one argument as key and an optional argument as range_end`,
    );
  }
  const isPrefix = values.prefix === true;
  const isFrom = values['from-key'] === true;
  if (isPrefix && isFrom) throw refusedTogether('--prefix', '--from-key');
  if (end !== undefined && (isPrefix || isFrom)) {
    throw new ControlError(
      ExitCode.BadArguments,
      'too many arguments, only accept one argument when `--prefix` or `--from-key` is set',
    );
  }
  if (isPrefix) return { prefix: key };
  if (isFrom) return { from: key };
  return end === undefined ? key : { from: key, to: end };
}

function refusedTogether(one: string, other: string): ControlError {
  return new ControlError(
    ExitCode.BadArguments,
    `\`${one}\` and \`${other}\` cannot be set at the same time, choose one`,
  );
}

function chosen<Choice>(choices: Readonly<Record<string, Choice>>, given: unknown, what: string): Choice | undefined {
  const name = String(given ?? '').toUpperCase();
  if (!Object.hasOwn(choices, name)) throw new ControlError(ExitCode.BadFeature, `bad sort ${what} ${given}`);
  return choices[name];
}
