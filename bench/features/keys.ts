/** The keys and values of the scenarios. */
import { createHash, randomBytes } from 'node:crypto';
import type { EtcdClient, PutSettings } from 'kvorum';
import { repeat } from './feature.js';

/** The prefix of all keys of the scenarios. */
export const PREFIX = 'f/';
export const ALL_KEYS = { prefix: PREFIX } as const;

/** Returns a different text for each index. */
export type KeyShape = (index: number) => string;

export const KEY_SHAPES: ReadonlyMap<string, KeyShape> = new Map<string, KeyShape>([
  ['path', index => `pods/namespace-${index % 50}/web-${index}`],
  ['short', index => index.toString(36)],
  ['long', index => `${'a-long-common-prefix/'.repeat(10)}${String(index).padStart(10, '0')}`],
  ['huge', index => `${'x'.repeat(4_000)}${index}`],
  ['random', index => createHash('md5').update(String(index)).digest('hex')],
]);

/** These keep a transaction within etcd's default limits. */
const TRANSACTION = { putsMax: 100, bytesMax: 500_000 } as const;

export class Keys {
  readonly value: string;
  readonly #shape: KeyShape;

  constructor(shape: KeyShape, valueBytes: number) {
    this.#shape = shape;
    this.value = `v${randomBytes(valueBytes).toString('hex')}`.slice(0, valueBytes);
  }

  at(index: number): string {
    return `${PREFIX}${this.#shape(index)}`;
  }

  /** Puts the first `count` keys, many in each transaction. */
  async fill(client: EtcdClient, count: number, settings?: PutSettings): Promise<void> {
    const { value } = this;
    const batch = Math.min(TRANSACTION.putsMax, Math.ceil(TRANSACTION.bytesMax / value.length));
    await repeat(Math.ceil(count / batch), 8, index => {
      const first = index * batch;
      const length = Math.min(batch, count - first);
      return client.txn({
        success: Array.from({ length }, (_, at) => ({ put: this.at(first + at), value, ...settings })),
      });
    });
  }

  /** Returns a key file in YAML with the first `count` keys. */
  toKeyFile(count: number): string {
    return Array.from({ length: count }, (_, index) => `${this.at(index)}: ${this.value}\n`).join('');
  }
}

export async function countKeys(client: EtcdClient): Promise<number> {
  return (await client.getAll(ALL_KEYS, { countOnly: true })).count;
}

export async function readRevision(client: EtcdClient): Promise<number> {
  return (await client.getAll(PREFIX, { countOnly: true })).revision;
}
