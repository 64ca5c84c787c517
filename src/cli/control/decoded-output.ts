/**
 * Prints the results of `get` and `watch` with their Kubernetes objects decoded: always in the format `yaml`, and in
 * the default format on a terminal. All other output is etcdctl's, unchanged.
 */
import { utf8Encode } from '../../base/bytes.js';
import { escapeBytes } from '../../base/escape.js';
import type { Data } from '../../kubernetes/values/data.js';
import { decodeValue, toTextOrBytes } from '../../kubernetes/values/load.js';
import { formatYaml } from '../../kubernetes/values/yaml.js';
import type { Message } from '../../wire/schema.js';
import type { Invocation } from './command.js';
import type { WatchResponse } from './output.js';

type KeyValue = Message<'mvccpb.KeyValue'>;

/** In YAML, each value is a document, and its key is a comment. With --keys-only, the one document lists the keys. */
export async function printRange(
  invocation: Invocation,
  response: Message<'etcdserverpb.RangeResponse'>,
): Promise<void> {
  const { output, print, values } = invocation;
  if (output.style.format !== 'yaml') {
    if (!output.style.decodesObjects) return output.range(response);
    return output.range({ ...response, kvs: await Promise.all(response.kvs.map(kv => replaceObject(invocation, kv))) });
  }
  if (values['keys-only'] === true) return print.out(formatYaml(response.kvs.map(({ key }) => toTextOrBytes(key))));
  for (const [at, kv] of response.kvs.entries()) {
    print.out(`${at === 0 ? '' : '---\n'}# ${escapeBytes(kv.key)}\n${formatYaml(await decodeKv(invocation, kv))}`);
  }
}

/** In YAML, each event is a document with `type`, `key`, `revision`, `value` and `previous`. */
export async function printEvents(invocation: Invocation, response: WatchResponse): Promise<void> {
  const { output, print } = invocation;
  const { header, events } = response;
  if (output.style.format !== 'yaml') {
    if (!output.style.decodesObjects) return output.watch(response);
    const replaced = events.map(async ({ isDelete, kv, previous }) => ({
      isDelete,
      kv: await replaceObject(invocation, kv),
      ...(previous === undefined ? {} : { previous: await replaceObject(invocation, previous) }),
    }));
    return output.watch({ header, events: await Promise.all(replaced) });
  }
  if (events.length === 0) print.out(formatEvent({ type: 'PROGRESS', revision: header.revision }));
  for (const { isDelete, kv, previous } of events) {
    const event = {
      type: isDelete ? 'DELETE' : 'PUT',
      key: toTextOrBytes(kv.key),
      revision: kv.mod_revision,
      ...(isDelete ? {} : { value: await decodeKv(invocation, kv) }),
      ...(previous === undefined ? {} : { previous: await decodeKv(invocation, previous) }),
    };
    print.out(formatEvent(event));
  }
}

/** Keeps the order of the fields, so that the type and the key precede a long value. */
function formatEvent(fields: Readonly<Record<string, Data>>): string {
  const entries = Object.entries(fields).map(entry => formatYaml(new Map([entry])));
  return `---\n${entries.join('')}`;
}

function decodeKv({ values }: Invocation, { value, mod_revision }: KeyValue): Promise<Data> {
  return decodeValue(value, { revision: mod_revision, showsManagedFields: values['show-managed-fields'] === true });
}

/** Replaces a value that is a Kubernetes object by its YAML. */
async function replaceObject(invocation: Invocation, kv: KeyValue): Promise<KeyValue> {
  const data = await decodeKv(invocation, kv);
  return data instanceof Map ? { ...kv, value: utf8Encode(formatYaml(data).slice(0, -1)) } : kv;
}
