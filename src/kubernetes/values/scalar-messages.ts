/** The messages that have a JSON form of their own, such as a time or a quantity. */
import { ProtoError } from '../../base/proto.js';
import type { Data } from './data.js';
import { getBytes, getInteger, getText, splitValid, type WireMessage, type WireValue } from './fields.js';
import { parseJson } from './json.js';

const DECODERS = new Map<string, (message: WireMessage) => Data>([
  ['meta/v1.Time', message => formatTime(message, '')],
  ['meta/v1.MicroTime', message => formatTime(message, `.${String(getInteger(message, 2) / 1000n).padStart(6, '0')}`)],
  ['meta/v1.FieldsV1', decodeEmbeddedJson],
  ['pkg/runtime.RawExtension', decodeEmbeddedJson],
  ['api/resource.Quantity', message => getText(message, 1) || '0'],
  [
    'util/intstr.IntOrString',
    message => (getInteger(message, 1) === 0n ? getInteger(message, 2) : getText(message, 3)),
  ],
]);

export function isScalarMessage(name: string): boolean {
  return DECODERS.has(name);
}

/** Returns undefined if `name` is not such a message. Throws ProtoError if the value is damaged. */
export function decodeScalarMessage(name: string, value: WireValue): Data | undefined {
  return DECODERS.get(name)?.(splitValid(value));
}

/** Go's zero time is stored as an empty message, and is null in JSON. */
function formatTime(message: WireMessage, fraction: string): string | null {
  if (message.fields.size === 0) return null;
  const seconds = getInteger(message, 1);
  const time = new Date(Number(seconds) * 1000);
  if (Number.isNaN(time.getTime())) throw new ProtoError(`invalid time: ${seconds} seconds`);
  return time.toISOString().replace('.000', fraction);
}

function decodeEmbeddedJson(message: WireMessage): Data {
  const bytes = getBytes(message, 1);
  return bytes.length === 0 ? null : (parseJson(bytes) ?? bytes);
}
