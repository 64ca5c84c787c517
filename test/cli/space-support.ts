/** Fills the quota of a cluster with history. */
import assert from 'node:assert/strict';
import type { EtcdClient } from 'kvorum';
import { eventually } from '../support/wait.js';

export const QUOTA_BYTES = 4_000_000;
export const LARGE_VALUE = 'x'.repeat(100_000);

/** Writes until the NOSPACE alarm is active. By default it overwrites one key. */
export async function fillQuota(client: EtcdClient, keyOf = (_at: number) => 'large'): Promise<void> {
  let written = 0;
  const write = async () => {
    try {
      for (let count = 0; count < 20; count++) await client.put(keyOf(written++), LARGE_VALUE);
    } catch (error) {
      assert.match((error as Error).message, /database space exceeded/);
    }
    return await client.alarms();
  };
  await eventually(write, alarms => alarms.length > 0);
}
