/** `kvorum del KEY [RANGE_END]`: deletes a key or a range of keys. */
import { Method } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import type { FlagTable, FlagValues } from '../args/flag.js';
import type { Subcommand } from './command.js';
import { ControlError, ExitCode } from './errors.js';
import { encodeWords, toRange } from './requests.js';

export const delFlags = {
  prefix: { kind: 'boolean', help: 'delete all keys with the prefix KEY' },
  'from-key': { kind: 'boolean', help: 'delete all keys greater than or equal to KEY' },
  'prev-kv': { kind: 'boolean', help: 'print the deleted keys and values' },
  range: { kind: 'boolean', help: 'delete all keys from KEY up to RANGE_END' },
} as const satisfies FlagTable;

export const delSubcommand: Subcommand<typeof delFlags> = {
  usage: 'del KEY [RANGE_END] [flags]',
  about: 'Deletes a key, or with --range the keys from KEY up to RANGE_END.',
  examples: ['kvorum del greeting', 'kvorum del --prefix config/', 'kvorum del greeting --prev-kv'],
  flags: delFlags,
  async run({ connect, output, callOptions, words, values }) {
    const request = encode('etcdserverpb.DeleteRangeRequest', toDeleteRequest(values, encodeWords(words)));
    const response = await (await connect()).channel.unary(Method.KvDeleteRange, request, callOptions);
    output.delete(decode('etcdserverpb.DeleteRangeResponse', response));
    return 0;
  },
};

/** Converts the arguments to a request. Throws ControlError. */
export function toDeleteRequest(values: FlagValues<typeof delFlags>, words: readonly Uint8Array[]) {
  const range = toRange('del', values, words);
  // Two words look like two keys. etcdctl warns, and waits two seconds.
  if (words[1]?.length && !values.range) {
    throw new ControlError(
      ExitCode.BadArguments,
      'a second argument would delete every key between the two; add --range for that, or run del once for each key',
    );
  }
  return { ...range, prev_kv: values['prev-kv'] };
}
