/** Turns the inputs of the option `manifests` into objects, once the API server runs. */
import type { ControlPlaneContext } from '../context.js';
import type { Manifest } from './parse.js';

export type ManifestInput = Manifest;

/** Resolves with the objects of `inputs`, in order. */
export async function loadManifests(
  inputs: readonly ManifestInput[],
  _context: ControlPlaneContext,
  signal: AbortSignal,
): Promise<Manifest[]> {
  signal.throwIfAborted();
  return [...inputs];
}
