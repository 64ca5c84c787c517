/**
 * Prints the results of `get` and `watch` with their Kubernetes objects decoded: always in the format `yaml`, and in
 * the default format on a terminal. All other output is etcdctl's, unchanged.
 */
import { utf8Encode } from '../../base/bytes.js';
import { escapeBytes } from '../../base/escape.js';
import type { Data } from '../../kubernetes/values/data.js';
import { decodeValue, toTextOrBytes } from '../../kubernetes/values/load.js';
import { formatYaml } from '../../kubernetes/values/yaml.js';
import { encode, type Message } from '../../wire/schema.js';
import { type BatchingPrinter, batchOutput } from '../terminal/batching-printer.js';
import type { Invocation } from './command.js';
import { Output, type WatchResponse } from './output.js';
import { decodePage, type PagedRange } from './paged-range.js';

type KeyValue = Message<'mvccpb.KeyValue'>;

/** Prints a range page by page, and no faster than standard output takes it. */
export async function printRange(invocation: Invocation, range: PagedRange): Promise<void> {
  const { style } = invocation.output;
  const print = batchOutput(invocation.print);
  if (style.format === 'yaml') await printYamlRange(invocation, range, print);
  else {
    const output = new Output(print, style);
    output.startRange(range);
    for (const [at, page] of range.pages.entries()) {
      output.rangePage(style.decodesObjects ? await replaceObjects(invocation, page) : page, at === 0);
      await print.drain();
    }
    output.endRange(range);
  }
  await print.drain();
}

/** Each value is a document, and its key is a comment. With --keys-only, the one document lists the keys. */
async function printYamlRange(invocation: Invocation, { pages }: PagedRange, print: BatchingPrinter): Promise<void> {
  const isKeysOnly = invocation.values['keys-only'] === true;
  if (isKeysOnly && pages.length === 0) print.out(formatYaml([]));
  let separator = '';
  for (const page of pages) {
    for (const kv of decodePage(page)) {
      if (isKeysOnly) print.out(formatYaml([toTextOrBytes(kv.key)]));
      else print.out(`${separator}# ${escapeBytes(kv.key)}\n${formatYaml(await decodeKv(invocation, kv))}`);
      separator = '---\n';
    }
    await print.drain();
  }
}

async function replaceObjects(invocation: Invocation, page: Uint8Array): Promise<Uint8Array> {
  const kvs = await Promise.all(decodePage(page).map(kv => replaceObject(invocation, kv)));
  return encode('etcdserverpb.RangeResponse', { kvs });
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
