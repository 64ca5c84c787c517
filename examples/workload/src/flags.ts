import { randomUUID } from 'node:crypto';
import type { EtcdClient, Mirror } from 'kvorum/client';
import { makeMistake } from '@/mistakes';

export enum FlagState {
  On = 'on',
  Off = 'off',
}

export function parseFlagState(text: string | undefined): FlagState | undefined {
  return Object.values(FlagState).find(state => state === text);
}

/** Feature flags in etcd, with an audit log. */
export class Flags {
  private constructor(
    private readonly client: EtcdClient,
    private readonly cache: Mirror,
  ) {}

  /** Loads all flags into a cache, which a watch keeps current until the client is closed. */
  static async open(client: EtcdClient): Promise<Flags> {
    return new Flags(client, await client.mirror({ prefix: 'flags/' }));
  }

  /** Reads the cache, which can lag behind a write. A flag that was never set is off. */
  get(name: string): FlagState {
    return parseFlagState(this.cache.get(`flags/${name}`)?.value) ?? FlagState.Off;
  }

  /** Writes the flag and its audit entry in one transaction. */
  async set(name: string, state: FlagState): Promise<void> {
    await this.client.txn({
      success: [
        { put: `flags/${name}`, value: state },
        { put: `audit/${randomUUID()}`, value: JSON.stringify({ name, state, time: new Date() }) },
      ],
    });
    await makeMistake?.(this.client, name);
  }
}
