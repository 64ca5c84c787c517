/** What the two fault injectors of a chaos run share. */
import type { EtcdClient } from '../../../client/client.js';
import type { Cluster } from '../../../host/cluster/cluster.js';
import type { ClusterProxy } from '../../../host/cluster/proxy.js';
import type { InjectedRule } from '../../../host/intercept/rule.js';
import type { Rule, RuleOptions } from '../../../host/intercept/types.js';

export interface ChaosContext {
  readonly cluster: Cluster;
  /** The proxy whose endpoints the command has. */
  readonly proxy: ClusterProxy;
  /** A client with all permissions, which rules and traces ignore. */
  readonly client: EtcdClient;
  /** Aborted when the command has exited. */
  readonly signal: AbortSignal;
  /** Adds the beginning of a fault to the timeline. */
  noteFault(text: string): void;
  /** Adds another event, such as the end of a fault, to the timeline. */
  note(text: string): void;
}

/** Adds a rule of the chaos run. It need not fire, and takes no request from the rules that the command adds. */
export function injectBackgroundRule(cluster: Cluster, options: RuleOptions): Rule {
  const rule = cluster.inject(options) as InjectedRule;
  rule.moveToBackground();
  return rule;
}
