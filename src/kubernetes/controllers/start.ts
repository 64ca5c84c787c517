/** Starts the controllers that the options select. */
import { realClock } from '../../runtime/real-clock.js';
import { ApiError } from '../api-client.js';
import type { Controller, ControlPlaneContext } from '../context.js';
import { formatTime } from '../time.js';
import type { KubernetesOptions } from '../types.js';
import { waitFor } from '../wait.js';
import { BuiltInControllers } from './built-in.js';
import { ControllerManager, findControllerPrograms } from './controller-manager.js';
import { garbageCollector } from './garbage-collector.js';
import { describeNode, kubelet, NODE_NAME } from './kubelet.js';
import { defaultServiceAccounts, namespaceDeletion } from './namespaces.js';
import type { Node } from './objects.js';
import { protection } from './protection.js';
import type { Reconciler } from './reconciler.js';
import { roleAggregation } from './role-aggregation.js';
import { scheduler } from './scheduler.js';

/** Resolves when the controllers run. If it rejects, none does. */
export type StartControllers = (context: ControlPlaneContext, signal: AbortSignal) => Promise<Controller[]>;

/** Throws StartError if a program is missing. Called before anything starts, so that this error comes at once. */
export function prepareControllers(options: KubernetesOptions): StartControllers {
  const programs = options.controllers ? findControllerPrograms(options) : undefined;
  const reconcilers = selectReconcilers(options);
  return async (context, signal) => {
    if (options.node !== false) await registerNode(context, signal);
    return [
      ...(programs === undefined ? [] : [new ControllerManager(context, programs)]),
      ...(reconcilers.length === 0 ? [] : [new BuiltInControllers(context, reconcilers)]),
    ];
  };
}

function selectReconcilers(options: KubernetesOptions): Reconciler[] {
  const select = (option: boolean | undefined, ...reconcilers: Reconciler[]): Reconciler[] =>
    option === false ? [] : reconcilers;
  // The real programs replace everything but the kubelet.
  if (options.controllers) return select(options.node, kubelet);
  return [
    roleAggregation,
    ...select(options.garbageCollection, garbageCollector),
    ...select(options.namespaceDeletion, namespaceDeletion),
    ...select(options.garbageCollection !== false || options.namespaceDeletion !== false, protection),
    ...select(options.serviceAccounts, defaultServiceAccounts),
    ...select(options.node, scheduler, kubelet),
  ];
}

/** Creates the node unless the data has it already, and removes the taint that admission gives every new node. */
async function registerNode({ api }: ControlPlaneContext, signal: AbortSignal): Promise<void> {
  const path = `/api/v1/nodes/${NODE_NAME}`;
  const register = async (): Promise<true> => {
    const body = describeNode(formatTime(realClock.wallMs()));
    const created = await api.send<Node>('POST', '/api/v1/nodes', { body, signal });
    if (created.status !== 201 && created.status !== 409) throw new ApiError(created);
    const { spec } = created.status === 201 ? created.body : await api.request<Node>('GET', path, { signal });
    const taints = spec?.taints?.filter(({ key }) => key !== 'node.kubernetes.io/not-ready');
    if (taints?.length !== spec?.taints?.length)
      await api.request('PATCH', path, { body: { spec: { taints } }, signal });
    return true;
  };
  await waitFor('the registration of the simulated node', register, { signal });
}
