/**
 * Gives a cluster role with an aggregation rule the rules of the roles that it selects. The built-in roles `admin`,
 * `edit` and `view` have no others.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ObjectGraph } from './object-graph.js';
import { CLUSTER_ROLE_KIND, type ClusterRole, isKind } from './objects.js';
import type { Reconciler } from './reconciler.js';
import { matchesLabels } from './selectors.js';

export const roleAggregation: Reconciler = {
  reconcile(role, graph) {
    if (!isKind(role, CLUSTER_ROLE_KIND) || role.aggregationRule === undefined) return [];
    const rules = aggregateRules(role, graph);
    // The order is ignored, because two roles that select each other would keep exchanging theirs.
    if (isDeepStrictEqual(toSortedJson(rules), toSortedJson(role.rules ?? []))) return [];
    const { resourceVersion } = role.metadata;
    return [{ method: 'PATCH', target: role, body: { metadata: { resourceVersion }, rules } }];
  },

  listAffected: (changed, graph) =>
    isKind(changed, CLUSTER_ROLE_KIND) ? graph.list(CLUSTER_ROLE_KIND).filter(role => role.aggregationRule) : [],
};

function toSortedJson(rules: readonly object[]): string[] {
  return rules.map(rule => JSON.stringify(rule)).sort();
}

/** Returns the distinct rules in Kubernetes' order: by selector, and then by the name of their role. */
function aggregateRules(role: ClusterRole, graph: ObjectGraph): object[] {
  const others = graph
    .list(CLUSTER_ROLE_KIND)
    .filter(other => other !== role)
    .sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1));
  const rules = (role.aggregationRule?.clusterRoleSelectors ?? [])
    .flatMap(selector => others.filter(other => matchesLabels(other, selector)))
    .flatMap(source => source.rules ?? []);
  return [...new Map(rules.map(rule => [JSON.stringify(rule), rule])).values()];
}
