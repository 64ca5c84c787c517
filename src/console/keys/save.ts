/** Compare-and-swap writes: an etcd transaction that succeeds only if the key is unchanged since it was read. */

import type { KeyName } from '../../lab/responses.js';
import { encodeBase64 } from '../format/bytes.js';
import { toGatewayKey } from '../format/names.js';
import { request } from '../lab/api.js';
import { recordWrite } from '../lab/recorder.js';

/**
 * Puts `text`, or deletes the key if `text` is undefined. Returns false if the key's mod revision is not `revision`,
 * where 0 means that the key must not exist.
 */
export async function save(name: KeyName, revision: number, text: string | undefined): Promise<boolean> {
  const key = toGatewayKey(name);
  const write =
    text === undefined
      ? { request_delete_range: { key } }
      : { request_put: { key, value: encodeBase64(text), ...(revision === 0 ? {} : { ignore_lease: true }) } };
  const { succeeded = false } = await request<{ succeeded?: boolean }>('/v3/kv/txn', {
    compare: [{ key, target: 'MOD', result: 'EQUAL', mod_revision: String(revision) }],
    success: [write],
  });
  if (succeeded && name.key !== undefined) {
    recordWrite({ key: name.key, ...(text === undefined ? {} : { value: text }) });
  }
  return succeeded;
}
