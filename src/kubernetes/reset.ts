/** Returns the store to a baseline, and repeats that until nothing that acted on the previous objects writes any more. */
import { escapeLine } from '../base/escape.js';
import type { EtcdClient } from '../client/client.js';
import { StartError } from '../host/start-error.js';
import type { Baseline, Differences } from './baseline.js';
import { DEFINITIONS, finishDeletion, isBeingDeleted } from './definitions.js';
import type { InformerBarrier } from './informer-barrier.js';
import { waitFor } from './wait.js';

const PASSES_MAX = 50;
const KEYS_SHOWN_MAX = 3;

export async function resetTo(
  store: EtcdClient,
  baseline: Baseline,
  barrier: InformerBarrier,
  signal: AbortSignal,
): Promise<void> {
  for (let pass = 1; ; pass += 1) {
    const revert = async (): Promise<string[]> => {
      const differences = await compareAfterDeletions(store, baseline, signal);
      const keys = [...differences.added, ...differences.changed];
      signal.throwIfAborted();
      // Before the writes, because one that fails at a leader change may still be applied.
      barrier.add(keys);
      await baseline.revert(differences);
      return keys;
    };
    const keys = await waitFor('the store', revert, { signal });
    if (keys.length === 0 && barrier.isEmpty) return;
    if (pass === PASSES_MAX) {
      const shown = escapeLine(keys.slice(0, KEYS_SHOWN_MAX).join(', '));
      const message = `cannot reset Kubernetes, because a client keeps writing ${shown}; stop it before the reset`;
      throw new StartError('KVORUM_KUBERNETES_BUSY', message);
    }
    await barrier.wait(baseline, signal);
  }
}

async function compareAfterDeletions(store: EtcdClient, baseline: Baseline, signal: AbortSignal): Promise<Differences> {
  const differences = await baseline.compare();
  const definitions = [...differences.added, ...differences.changed].filter(
    key => key.startsWith(DEFINITIONS) && !isBeingDeleted(baseline.get(key)),
  );
  const hasWaited = await Promise.all(definitions.map(key => finishDeletion(store, key, signal)));
  return hasWaited.includes(true) ? await baseline.compare() : differences;
}
