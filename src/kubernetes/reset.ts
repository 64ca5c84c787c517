/** Restores the saved objects, and repeats that until nothing that acted on the previous objects writes any more. */
import { escapeLine } from '../base/escape.js';
import { StartError } from '../base/start-error.js';
import type { EtcdClient } from '../client/client.js';
import { realClock } from '../runtime/real-clock.js';
import { DEFINITIONS, finishDeletion, isBeingDeleted } from './definitions.js';
import { type OwnerParts, revertOwners } from './owners.js';
import type { Differences, SavedObjects } from './saved-objects.js';
import { waitFor } from './wait.js';

const PASSES_MAX = 50;
/** Bounds the time for a long chain of owners, and for a client that keeps creating them. */
const OWNER_LEVELS_MAX = 8;
const KEYS_SHOWN_MAX = 3;

export interface ResetParts extends OwnerParts {
  /** Resolves when the controllers have no request in flight. The first pass does not wait for that. */
  readonly paused: Promise<unknown>;
}

export async function resetTo(parts: ResetParts, signal: AbortSignal): Promise<void> {
  const { store, savedObjects, barrier, paused } = parts;
  const compare = () => waitFor('the store', () => compareAfterDeletions(store, savedObjects, signal), { signal });
  // Idle controllers have paused by the next iteration of the event loop, and then one comparison suffices.
  const nextIteration = new Promise<false>(resolve => realClock.setImmediate(() => resolve(false)));
  const wasIdle = await Promise.race([paused.then(() => true), nextIteration]);
  let levels = 0;
  for (let pass = 1; ; pass += 1) {
    if (pass === 2) await paused;
    let differences = await compare();
    while (levels < OWNER_LEVELS_MAX && (await revertOwners(parts, differences, signal))) {
      levels += 1;
      differences = await compare();
    }
    const keys = [...differences.added, ...differences.changed];
    if (keys.length === 0 && barrier.isEmpty && (wasIdle || pass > 1)) return;
    if (pass === PASSES_MAX) {
      const shown = escapeLine(keys.slice(0, KEYS_SHOWN_MAX).join(', '));
      const message = `cannot reset Kubernetes, because a client keeps writing ${shown}; stop it before the reset`;
      throw new StartError('KVORUM_KUBERNETES_BUSY', message);
    }
    // Before the writes, because one that fails at a leader change may still be applied.
    barrier.add(keys);
    const reverted = waitFor('the store', () => savedObjects.revert(differences), { signal });
    await barrier.wait(savedObjects, signal, reverted);
  }
}

async function compareAfterDeletions(
  store: EtcdClient,
  savedObjects: SavedObjects,
  signal: AbortSignal,
): Promise<Differences> {
  const differences = await savedObjects.compare();
  const definitions = [...differences.added, ...differences.changed].filter(
    key => key.startsWith(DEFINITIONS) && !isBeingDeleted(savedObjects.get(key)),
  );
  const hasWaited = await Promise.all(definitions.map(key => finishDeletion(store, key, signal)));
  return hasWaited.includes(true) ? await savedObjects.compare() : differences;
}
