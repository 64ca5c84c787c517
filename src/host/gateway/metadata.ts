/**
 * Converts HTTP headers to the metadata of a gateway call, as etcd's gateway does:
 *
 *     authorization           unchanged, and also with the prefix of general headers
 *     Grpc-Metadata-<name>    <name>
 *     accept, user-agent, …   grpcgateway-<name>
 *     any other header        dropped
 */
import type { Metadata } from '../grpc/call.js';
import type { HeaderPair } from './exchange.js';

const METADATA_PREFIX = 'grpc-metadata-';

/** The general HTTP headers that the gateway forwards with a prefix. */
const GENERAL_HEADERS: ReadonlySet<string> = new Set([
  'accept',
  'accept-charset',
  'accept-language',
  'accept-ranges',
  'authorization',
  'cache-control',
  'content-type',
  'cookie',
  'date',
  'expect',
  'from',
  'host',
  'if-match',
  'if-modified-since',
  'if-none-match',
  'if-schedule-tag-match',
  'if-unmodified-since',
  'max-forwards',
  'origin',
  'pragma',
  'referer',
  'user-agent',
  'via',
  'warning',
]);

export class GatewayMetadata implements Metadata {
  memo: unknown = undefined;
  readonly #pairs: readonly HeaderPair[];

  constructor(headers: readonly HeaderPair[]) {
    this.#pairs = headers.flatMap(([name, value]) => forwarded(name).map(key => [key, value] as const));
  }

  get(name: string): string | undefined {
    return this.#pairs.find(([key]) => key === name)?.[1];
  }

  getAll(name: string): string[] {
    return this.#pairs.filter(([key]) => key === name).map(([, value]) => value);
  }

  getBytes(name: string): Uint8Array | undefined {
    const value = this.get(name);
    if (value === undefined) return undefined;
    if (!name.endsWith('-bin')) return Buffer.from(value, 'latin1');
    return /^[A-Za-z0-9+/]*={0,2}$/.test(value) ? Buffer.from(value, 'base64') : undefined;
  }

  names(): string[] {
    return [...new Set(this.#pairs.map(([key]) => key))];
  }
}

/** The metadata keys for a header. */
function forwarded(name: string): string[] {
  if (name === 'authorization') return [name, `grpcgateway-${name}`];
  if (GENERAL_HEADERS.has(name)) return [`grpcgateway-${name}`];
  if (!name.startsWith(METADATA_PREFIX)) return [];
  const key = name.slice(METADATA_PREFIX.length);
  // gRPC reserves some names for itself.
  return /^[0-9a-z_.-]+$/.test(key) && !key.startsWith('grpc-') ? [key] : [];
}
