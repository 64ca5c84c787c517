/** The parts of a cluster on which incidents act. */

import { StartError } from '../../../base/start-error.js';
import type { EtcdClient } from '../../../client/client.js';
import type { Interceptor } from '../../intercept/interceptor.js';
import type { OpenStream } from '../../intercept/registry.js';
import type { Checkpoints } from '../checkpoints.js';
import type { ClusterControls } from '../controls.js';
import type { Resources } from '../resources.js';
import type { MemberSupervisor } from '../supervisor.js';
import type { IncidentName, IncidentOptions, IncidentResult } from './types.js';

export interface IncidentTarget {
  readonly resources: Resources;
  readonly controls: ClusterControls<MemberSupervisor>;
  readonly members: readonly MemberSupervisor[];
  readonly interceptor: Interceptor;
  readonly checkpoints: Checkpoints;
  /** Has all permissions, and bypasses the interceptor. */
  readonly client: EtcdClient;
}

export interface IncidentContext extends IncidentTarget, IncidentOptions {
  /** The leader at the start of the incident. It has a quorum. */
  readonly leader: MemberSupervisor;
  /** The revision of the store when the cluster had started. */
  readonly initialRevision: number;
  /** Aborted when the cluster is healed or closed. */
  readonly healed: AbortSignal;
}

export type Effects = Partial<IncidentResult> & Pick<IncidentResult, 'summary'>;

export function countWatches(streams: readonly OpenStream[]): number {
  return streams.reduce((sum, { watcherCount = 0 }) => sum + watcherCount, 0);
}

export function impossible(message: string): StartError {
  return new StartError('KVORUM_INCIDENT_IMPOSSIBLE', message);
}

/** Throws StartError after a heal. Call it after each wait that precedes the first fault of an incident. */
export function checkNotHealed(name: IncidentName, healed: AbortSignal): void {
  if (healed.aborted) throw impossible(`the cluster was healed before ${name} began; await the incident first`);
}
