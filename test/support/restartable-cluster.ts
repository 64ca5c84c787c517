/**
 * A three-member cluster whose members can be killed and restarted individually on the same addresses: either etcd,
 * with one process per member, or kvorum in this process.
 */
import { startCluster } from 'kvorum';
import type { Family } from './differential.js';
import { startEtcd } from './etcd.js';

export interface RestartableCluster {
  /** Client addresses, `host:port`. */
  readonly endpoints: readonly string[];
  /** Kills a member, as kill -9 does. */
  kill(member: number): Promise<void>;
  /** Restarts a killed member and resolves when it serves clients. */
  restart(member: number): Promise<void>;
  stop(): Promise<void>;
}

/** Auth settings, passed to kvorum as options and to etcd as flags. */
interface AuthSettings {
  readonly bcryptCost?: number;
  readonly authToken?: string;
}

/** Starts three members with etcd's default election timeout, and resolves when they serve clients. */
export async function startRestartableCluster(family: Family, auth: AuthSettings = {}): Promise<RestartableCluster> {
  if (family !== 'kvorum') {
    const { bcryptCost, authToken } = auth;
    const flags = [
      ...(bcryptCost === undefined ? [] : [`--bcrypt-cost=${bcryptCost}`]),
      ...(authToken === undefined ? [] : ['--auth-token', authToken]),
    ];
    return startEtcd({ members: 3, flags });
  }
  const cluster = await startCluster({ logLevel: 'silent', ...auth });
  return {
    endpoints: cluster.endpoints.map(endpoint => endpoint.replace('http://', '')),
    kill: member => cluster.members[member]!.kill(),
    restart: member => cluster.members[member]!.start(),
    stop: () => cluster.close(),
  };
}
