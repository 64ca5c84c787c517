/** Binds pods to the simulated node. It applies node selectors, node affinity and taints, and no other constraint. */
import { createEvent } from './events.js';
import { mergeConditions, NODE_NAME } from './kubelet.js';
import { findCondition, isKind, isTerminating, type Node, type Pod, type Taint } from './objects.js';
import { patchStatus, type Reconciler } from './reconciler.js';
import { matchesLabels, satisfies } from './selectors.js';

const SOURCE = { component: 'default-scheduler' };
const CORDON: Taint = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' };

export const scheduler: Reconciler = {
  reconcile(pod, graph, now) {
    if (!isKind(pod, 'Pod') || !awaitsScheduling(pod)) return [];
    const message = explainUnschedulable(pod, graph.find('Node', NODE_NAME));
    if (message === undefined) {
      const { name, namespace, uid } = pod.metadata;
      const body = { metadata: { name, uid }, target: { kind: 'Node', name: NODE_NAME } };
      const assigned = `Successfully assigned ${namespace}/${name} to ${NODE_NAME}`;
      const events = [createEvent(pod, now, { source: SOURCE, reason: 'Scheduled', message: assigned })];
      return [{ method: 'POST', target: pod, subresource: 'binding', body, events }];
    }
    if (findCondition(pod, 'PodScheduled')?.message === message) return [];
    const condition = { type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message };
    const events = [createEvent(pod, now, { source: SOURCE, type: 'Warning', reason: 'FailedScheduling', message })];
    return [{ ...patchStatus(pod, { conditions: mergeConditions(pod, now, [condition]) }), events }];
  },

  listAffected: (changed, graph) => (isKind(changed, 'Node') ? graph.list('Pod').filter(awaitsScheduling) : []),
};

function awaitsScheduling(pod: Pod): boolean {
  const { nodeName, schedulerName, schedulingGates = [] } = pod.spec ?? {};
  return !nodeName && schedulerName === 'default-scheduler' && schedulingGates.length === 0 && !isTerminating(pod);
}

/** Returns why `pod` cannot run on `node`, or undefined if it can. */
function explainUnschedulable(pod: Pod, node: Node | undefined): string | undefined {
  if (node === undefined) return `the simulated node ${NODE_NAME} has been deleted`;
  const taints = [...(node.spec?.unschedulable ? [CORDON] : []), ...(node.spec?.taints ?? [])];
  const taint = taints.find(one => one.effect !== 'PreferNoSchedule' && !tolerates(pod, one));
  if (taint !== undefined) return `the pod does not tolerate the taint ${taint.key} of the node ${NODE_NAME}`;
  return selects(pod, node) ? undefined : `the pod's node selector or affinity does not match the node ${NODE_NAME}`;
}

function tolerates(pod: Pod, taint: Taint): boolean {
  return (pod.spec?.tolerations ?? []).some(
    ({ key, operator, value = '', effect }) =>
      (!effect || effect === taint.effect) &&
      (!key || key === taint.key) &&
      (operator === 'Exists' || value === (taint.value ?? '')),
  );
}

function selects(pod: Pod, node: Node): boolean {
  if (!matchesLabels(node, { matchLabels: pod.spec?.nodeSelector ?? {} })) return false;
  const required = pod.spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  if (required === undefined) return true;
  return required.nodeSelectorTerms.some(
    ({ matchExpressions = [], matchFields = [] }) =>
      matchExpressions.length + matchFields.length > 0 &&
      matchesLabels(node, { matchExpressions }) &&
      // The only field that a term can select is metadata.name.
      matchFields.every(requirement => satisfies(node.metadata.name, requirement)),
  );
}
