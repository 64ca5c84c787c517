/**
 * Waits for the API server's own work on custom resource definitions. It is slow on purpose, and has no switch.
 *
 * The start waits until new definitions are 2 s old. Backdating a stored one instead would round large integers in it,
 * and make the user's next update fail with a conflict.
 */
import type { EtcdClient } from '../client/client.js';
import { realClock } from '../runtime/real-clock.js';
import { type CustomResourceDefinition, findCondition, isTerminating } from './controllers/objects.js';
import { hasKeys, REGISTRY } from './registry.js';
import { waitFor } from './wait.js';

export const DEFINITIONS = `${REGISTRY}apiextensions.k8s.io/customresourcedefinitions/`;

type Definition = CustomResourceDefinition & Required<Pick<CustomResourceDefinition, 'spec'>>;

/** While a definition has been established for less than this time, each creation of an object takes 2 s. */
const NEW_MS = 2_000;
const CLEANUP_FINALIZER = 'customresourcecleanup.apiextensions.k8s.io';
/** Two of the cleanup's polling intervals. It has ended by then, even if a webhook keeps it from reporting that. */
const CLEANUP_MS_MAX = 10_000;

/**
 * Waits until the writes that follow the creation of a definition are done, so that a checkpoint includes them.
 * Resolves with the wall time from which the API server creates the objects of all definitions without a delay.
 */
export async function settleDefinitions(store: EtcdClient, signal: AbortSignal): Promise<number> {
  const isSettled = async (definition: Definition): Promise<boolean> => {
    if (isTerminating(definition) || findCondition(definition, 'NamesAccepted')?.status === 'False') return true;
    if (findCondition(definition, 'Established')?.status !== 'True') return false;
    const { group, versions } = definition.spec;
    const served = versions.filter(version => version.served);
    return await hasKeys(
      store,
      served.map(({ name }) => `apiregistration.k8s.io/apiservices/${name}.${group}`),
    );
  };
  const readSettled = async (): Promise<Definition[] | false> => {
    const { kvs } = await store.getAll({ prefix: DEFINITIONS });
    const definitions = kvs.flatMap(kv => parseDefinition(kv.valueBytes) ?? []);
    return (await Promise.all(definitions.map(isSettled))).every(Boolean) && definitions;
  };
  const definitions = await waitFor('the custom resource definitions to be established', readSettled, { signal });
  const times = definitions.map(each => Date.parse(findCondition(each, 'Established')?.lastTransitionTime ?? ''));
  // A time in the future is from the data of another machine.
  return Math.max(0, ...times.filter(ms => ms <= realClock.wallMs())) + NEW_MS;
}

/**
 * Lets the API server finish deleting the definition at `key`, if it has begun. Its cleanup lists the objects every 5 s
 * for a minute, until none is left. It would delete restored objects, or wait for them and delay the next deletion.
 * Resolves with whether it had begun.
 */
export async function finishDeletion(store: EtcdClient, key: string, signal: AbortSignal): Promise<boolean> {
  let hasBegun = false;
  const deadlineMs = realClock.nowMs() + CLEANUP_MS_MAX;
  const hasFinished = async (): Promise<boolean> => {
    const definition = parseDefinition((await store.get(key))?.valueBytes);
    if (definition === undefined || !isCleaningUp(definition)) return true;
    hasBegun = true;
    const { group, names } = definition.spec;
    const { kvs } = await store.getAll({ prefix: `${REGISTRY}${group}/${names.plural}/` }, { keysOnly: true });
    await Promise.all(kvs.map(kv => store.delete(kv.keyBytes)));
    return realClock.nowMs() >= deadlineMs;
  };
  await waitFor(`the deletion of the CRD ${key.slice(DEFINITIONS.length)}`, hasFinished, { signal });
  return hasBegun;
}

/** Returns whether a stored definition is being deleted. */
export function isBeingDeleted(value: Uint8Array | undefined): boolean {
  const definition = parseDefinition(value);
  return definition !== undefined && isTerminating(definition);
}

/** Returns whether the API server serves a stored definition; undefined if it is unreadable, or may go at any time. */
export function isServed(value: Uint8Array): boolean | undefined {
  const definition = parseDefinition(value);
  if (definition === undefined || isTerminating(definition)) return undefined;
  const isEstablished = findCondition(definition, 'Established')?.status === 'True';
  return isEstablished && definition.spec.versions.some(({ served }) => served);
}

function isCleaningUp(definition: Definition): boolean {
  return isTerminating(definition) && definition.metadata.finalizers?.includes(CLEANUP_FINALIZER) === true;
}

/** Returns undefined for a value that is missing, encrypted or in CBOR. */
function parseDefinition(value: Uint8Array | undefined): Definition | undefined {
  if (value === undefined) return undefined;
  try {
    const definition: Definition = JSON.parse(Buffer.from(value).toString());
    return definition.metadata && Array.isArray(definition.spec.versions) ? definition : undefined;
  } catch {
    return undefined;
  }
}
