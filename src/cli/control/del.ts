/** `kvorum del KEY [RANGE_END]`: deletes a key or a range of keys. */
import { Method } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import type { FlagTable, FlagValues } from '../args/flag.js';
import type { Subcommand } from './command.js';
import { encodeWords, toRange } from './requests.js';

export const delFlags = {
  prefix: { kind: 'boolean', help: 'delete all keys with the prefix KEY' },
  'from-key': { kind: 'boolean', help: 'delete all keys greater than or equal to KEY' },
  'prev-kv': { kind: 'boolean', help: 'print the deleted keys and values' },
  // Without it, etcdctl warns and waits two seconds before it deletes up to a RANGE_END.
  range: { kind: 'boolean', help: 'no effect; for scripts that also use etcdctl' },
} as const satisfies FlagTable;

export const delSubcommand: Subcommand<typeof delFlags> = {
  usage: 'del KEY [RANGE_END] [flags]',
  about: 'Deletes a key, or the keys from KEY up to RANGE_END.',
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
  return { ...toRange('del', values, words), prev_kv: values['prev-kv'] };
}
