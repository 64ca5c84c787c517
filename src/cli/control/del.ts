/** `kvorum del KEY [RANGE_END]`: deletes a key or a range of keys. */
import type { Operation, Range } from '../../client/client.js';
import { encodeDelete } from '../../client/kv-requests.js';
import { Method } from '../../wire/methods.js';
import { decode } from '../../wire/schema.js';
import type { Arguments, Subcommand } from './command.js';
import { parseRange } from './get.js';

export const delSubcommand: Subcommand = {
  usage: 'del KEY [RANGE_END] [flags]',
  about: 'Deletes a key, or the keys from KEY up to RANGE_END.',
  examples: ['kvorum del greeting', 'kvorum del --prefix config/', 'kvorum del greeting --prev-kv'],
  flags: {
    prefix: { type: 'boolean', help: 'delete all keys with the prefix KEY' },
    'from-key': { type: 'boolean', help: 'delete all keys greater than or equal to KEY' },
    'prev-kv': { type: 'boolean', help: 'print the deleted keys and values' },
    // Accepted and ignored. Newer versions of etcdctl require it with a RANGE_END.
    range: { type: 'boolean' },
  },
  async run(invocation) {
    const { client, output, callOptions } = invocation;
    const { delete: range, ...settings } = deleteOperation(invocation);
    const response = await client.channel.unary(Method.KvDeleteRange, encodeDelete(range, settings), callOptions);
    output.delete(decode('etcdserverpb.DeleteRangeResponse', response));
    return 0;
  },
};

/** Converts the arguments to a delete operation. Throws ControlError. */
export function deleteOperation({ values, words }: Arguments): Extract<Operation, { delete: Range }> {
  return { delete: parseRange('del', values, words), previous: values['prev-kv'] === true };
}
