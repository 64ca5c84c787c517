/** `kvorum put KEY [VALUE]`: writes a key. Without a VALUE, reads it from stdin. */

import { createRequestLimit } from '../../runtime/input-limits.js';
import { Method } from '../../wire/methods.js';
import { decode, encode, type MessageInput } from '../../wire/schema.js';
import type { FlagTable, FlagValues } from '../args/flag.js';
import { readInput } from '../terminal/input.js';
import type { Subcommand } from './command.js';
import { ControlError, ExitCode } from './errors.js';
import { encodeWords, parseLeaseId } from './requests.js';

export const putFlags = {
  lease: { kind: 'text', placeholder: 'ID', help: 'attach the key to this lease' },
  'prev-kv': { kind: 'boolean', help: 'print the previous key and value' },
  'ignore-value': { kind: 'boolean', help: 'keep the current value' },
  'ignore-lease': { kind: 'boolean', help: 'keep the current lease' },
} as const satisfies FlagTable;

export const putSubcommand: Subcommand<typeof putFlags> = {
  usage: 'put KEY [VALUE] [flags]',
  about: 'Writes a key. Without a VALUE, reads it from standard input.',
  examples: ['kvorum put greeting hello', 'kvorum put settings < settings.json', 'kvorum put greeting hi --prev-kv'],
  flags: putFlags,
  async run({ connect, output, callOptions, words, values }) {
    const request = toPutRequest(values, encodeWords(words));
    // A password precedes the value in the input.
    const client = await connect();
    const limit = createRequestLimit('a value', values['max-request-bytes']);
    const complete = encode('etcdserverpb.PutRequest', await withValue(request, () => readInput(limit)));
    output.put(decode('etcdserverpb.PutResponse', await client.channel.unary(Method.KvPut, complete, callOptions)));
    return 0;
  },
};

type PutRequest = MessageInput<'etcdserverpb.PutRequest'>;

/** Converts the arguments to a request, which has no value if they have none. Throws ControlError. */
export function toPutRequest(values: FlagValues<typeof putFlags>, words: readonly Uint8Array[]): PutRequest {
  const [key, value, ...others] = words;
  if (key === undefined || others.length > 0) {
    throw new ControlError(ExitCode.BadArguments, 'put command needs 1 argument and input from stdin or 2 arguments');
  }
  if (values['ignore-value'] && value !== undefined) {
    throw new ControlError(ExitCode.BadArguments, "put command needs only 1 argument when 'ignore-value' is set");
  }
  return {
    key,
    ...(value && { value }),
    lease: parseLeaseId(values.lease ?? '0'),
    prev_kv: values['prev-kv'],
    ignore_value: values['ignore-value'],
    ignore_lease: values['ignore-lease'],
  };
}

/** Adds the value from `read` if the request lacks one. Rejects with ControlError if there is none. */
export async function withValue(request: PutRequest, read?: () => Promise<Uint8Array>): Promise<PutRequest> {
  if (request.value !== undefined || request.ignore_value) return request;
  const value = await read?.();
  if (value?.length) return { ...request, value };
  throw new ControlError(ExitCode.BadArguments, 'put command needs a value: an argument, or standard input');
}
