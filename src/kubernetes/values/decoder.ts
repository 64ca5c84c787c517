/**
 * Decodes the values that a Kubernetes API server stores into the objects that kubectl shows. Import this module only
 * on demand, after detect.ts has recognized a value: it is a separate bundle, with the schema table.
 *
 *     k8s\0 { 1 { 1 apiVersion, 2 kind }, 2 object }    protobuf: the built-in kinds
 *     {"apiVersion":…}                                  JSON: custom resources and their definitions
 *     k8s:enc:PROVIDER:VERSION:NAME:…                   encrypted at rest
 */
import { ProtoError } from '../../base/proto.js';
import type { Data, DataObject } from './data.js';
import { ENCRYPTED_PREFIX, PROTOBUF_PREFIX, parseJsonObject, startsWith } from './detect.js';
import { getBytes, getText, splitMessage, splitValid, type WireMessage } from './fields.js';
import { DAMAGED, decodeMessage, describeDamage } from './message.js';
import { findKind, type MessageSchema } from './schema.js';
import { SCHEMA_VERSION } from './schema-table.js';

export interface DecodeOptions {
  /** The mod revision of the key. The API server does not store it, but reports it as the resourceVersion. */
  readonly revision?: number | bigint | undefined;
  /** Whether to keep metadata.managedFields, which kubectl hides by default. */
  readonly showsManagedFields?: boolean | undefined;
}

/** By convention, the first field of every kind is its metadata. */
const UNKNOWN_KIND: MessageSchema = new Map([[1, { name: 'metadata', presence: '', type: 'meta/v1.ObjectMeta' }]]);
const ENCRYPTION_HEADER_BYTES_MAX = 256;

/** Returns the object, or undefined if the value is not from Kubernetes. Never throws. */
export function decodeObject(value: Uint8Array, options: DecodeOptions = {}): DataObject | undefined {
  if (startsWith(value, ENCRYPTED_PREFIX)) return describeEncrypted(value);
  const object = startsWith(value, PROTOBUF_PREFIX) ? decodeProtobuf(value) : parseJsonObject(value);
  const metadata = object?.get('metadata');
  if (metadata instanceof Map) {
    if (options.revision !== undefined) metadata.set('resourceVersion', String(options.revision));
    if (options.showsManagedFields !== true) metadata.delete('managedFields');
  }
  return object;
}

function decodeProtobuf(value: Uint8Array): DataObject {
  const envelope = splitMessage(value.subarray(PROTOBUF_PREFIX.length));
  try {
    return decodeEnvelope(envelope);
  } catch (error) {
    if (!(error instanceof ProtoError)) throw error;
    return new Map([[DAMAGED, describeDamage(envelope.damage?.reason ?? error.message, value)]]);
  }
}

function decodeEnvelope(envelope: WireMessage): DataObject {
  const type = splitValid(getBytes(envelope, 1));
  const [apiVersion, kind] = [getText(type, 1), getText(type, 2)];
  if (kind === '') throw new ProtoError('the kind is missing');
  const schema = findKind(apiVersion, kind);
  const hasBody = envelope.fields.has(2);
  const object: DataObject = hasBody ? decodeMessage(schema ?? UNKNOWN_KIND, getBytes(envelope, 2)) : new Map();
  if (schema === undefined) object.set('(unknown kind)', `not in the schema of Kubernetes ${SCHEMA_VERSION}`);
  const { damage = hasBody ? undefined : { reason: 'the object is missing', rest: new Uint8Array() } } = envelope;
  if (damage !== undefined && !object.has(DAMAGED)) object.set(DAMAGED, describeDamage(damage.reason, damage.rest));
  return object.set('apiVersion', apiVersion).set('kind', kind);
}

function describeEncrypted(value: Uint8Array): DataObject {
  const header = String.fromCharCode(...value.subarray(ENCRYPTED_PREFIX.length, ENCRYPTION_HEADER_BYTES_MAX));
  const [, provider = null, version = null, name = null] = /^(\w+):(v\d+):([ -9;-~]+):/.exec(header) ?? [];
  const details = new Map<string, Data>(Object.entries({ provider, version, name, bytes: value.length }));
  return new Map([['(encrypted)', details]]);
}
