/** The interface between the control plane and its controllers. */
import type { Logger } from 'pino';
import type { EtcdClient } from '../client/client.js';
import type { Workspace } from '../host/workspace/workspace.js';
import type { ApiClient } from './api-client.js';
import type { KubernetesOptions } from './types.js';

/** What controllers and manifests can use, once the API server is ready. */
export interface ControlPlaneContext {
  /** The validated options, without defaults. */
  readonly options: KubernetesOptions;
  /** Has all permissions, and bypasses rules and traces. Its watches need `unref()`. */
  readonly store: EtcdClient;
  readonly api: ApiClient;
  /** The API server's, such as 34. */
  readonly minorVersion: number;
  readonly workspace: Workspace;
  readonly files: {
    readonly kubeconfig: string;
    readonly ca: string;
    /** The private key that signs the tokens of service accounts. */
    readonly serviceAccountKey: string;
  };
  readonly logger: Logger;
}

/**
 * Something that writes objects in the background. The methods are never called concurrently, except for `stop`. Each
 * `signal` is aborted at the deadline of the operation, on close, and if the API server exits.
 */
export interface Controller {
  /** Resolves when the writes that follow from the current objects are done. Called before each checkpoint. */
  settle(signal: AbortSignal): Promise<void>;
  /** Resolves when no write is in flight, and none will start. Called before each reset. */
  pause(signal: AbortSignal): Promise<void>;
  /** Continues from the current objects. Called after each `pause`, also if it or the reset has failed. */
  resume(signal: AbortSignal): Promise<void>;
  /** Stops permanently. Never rejects. The workspace kills the programs. */
  stop(): Promise<void>;
}
