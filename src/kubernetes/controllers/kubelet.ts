/**
 * The simulated node. It runs no containers: it reports the status that a kubelet would report if they all started.
 * It sets that status once, so a test can then change it, for example to make a pod fail.
 */
import { createEvent } from './events.js';
import {
  type Condition,
  type Container,
  findCondition,
  groupKindOf,
  isKind,
  isTerminating,
  type Pod,
} from './objects.js';
import { type Action, deleteObject, patchStatus, type Reconciler } from './reconciler.js';

export const NODE_NAME = 'kvorum';

/** Addresses are in 240.0.0.0/4, which is reserved, so a connection to a pod reaches no machine. */
const NODE_IP = '240.0.0.1';
const CAPACITY = { cpu: '1000', memory: '1000Gi', 'ephemeral-storage': '1000Gi', pods: '10000' };

/** Returns the Node object to register. It has no address, so a request for logs fails at once instead of timing out. */
export function describeNode(now: string): object {
  const labels = { 'kubernetes.io/hostname': NODE_NAME, 'kubernetes.io/os': 'linux', 'kubernetes.io/arch': 'amd64' };
  const ready = { type: 'Ready', status: 'True', reason: 'KubeletReady' };
  return {
    metadata: { name: NODE_NAME, labels },
    status: {
      capacity: CAPACITY,
      allocatable: CAPACITY,
      conditions: [{ ...ready, lastHeartbeatTime: now, lastTransitionTime: now }],
      nodeInfo: { operatingSystem: 'linux', architecture: 'amd64' },
    },
  };
}

export const kubelet: Reconciler = {
  reconcile(pod, _graph, now) {
    if (!isKind(pod, 'Pod') || pod.spec?.nodeName !== NODE_NAME) return [];
    if (isTerminating(pod)) return (pod.metadata.deletionGracePeriodSeconds ?? 0) > 0 ? [stopPod(pod, now)] : [];
    const { phase, containerStatuses } = pod.status ?? {};
    if (phase === 'Pending' && containerStatuses === undefined) {
      return [{ ...startPod(pod, now), events: createContainerEvents(pod, now, describeStart) }];
    }
    return phase === 'Running' ? applyReadinessGates(pod, now) : [];
  },

  listAffected: () => [],
};

/** Reports the containers as running. Those of a Job have completed instead, so that the Job completes. */
function startPod(pod: Pod, now: string): Action {
  const isJob = (pod.metadata.ownerReferences ?? []).some(owner => groupKindOf(owner) === 'Job.batch');
  const describeContainer = ({ name, image }: Container, isRunning: boolean, ready: boolean): object => {
    const terminated = { exitCode: 0, reason: 'Completed', startedAt: now, finishedAt: now };
    const state = isRunning ? { running: { startedAt: now } } : { terminated };
    return { name, image, imageID: '', restartCount: 0, ready, started: isRunning, state };
  };
  const readiness = isJob ? { status: 'False', reason: 'PodCompleted' } : { status: 'True' };
  const podIP = derivePodIp(pod);
  return patchStatus(pod, {
    phase: isJob ? 'Succeeded' : 'Running',
    observedGeneration: pod.metadata.generation,
    startTime: now,
    hostIP: NODE_IP,
    hostIPs: [{ ip: NODE_IP }],
    podIP,
    podIPs: [{ ip: podIP }],
    conditions: mergeConditions(pod, now, [
      { type: 'PodReadyToStartContainers', status: isJob ? 'False' : 'True' },
      { type: 'Initialized', status: 'True' },
      isJob ? { type: 'Ready', ...readiness } : evaluateReadinessGates(pod),
      { type: 'ContainersReady', ...readiness },
      { type: 'PodScheduled', status: 'True' },
    ]),
    initContainerStatuses: pod.spec?.initContainers?.map(container =>
      describeContainer(container, container.restartPolicy === 'Always' && !isJob, true),
    ),
    containerStatuses: pod.spec?.containers.map(container => describeContainer(container, !isJob, !isJob)),
  });
}

function stopPod(pod: Pod, now: string): Action {
  const describeStop: DescribeStep = ({ name, restartPolicy }, isInit) =>
    pod.status?.phase === 'Running' && (!isInit || restartPolicy === 'Always')
      ? { Killing: `Stopping container ${name}` }
      : {};
  return { ...deleteObject(pod, { gracePeriodSeconds: 0 }), events: createContainerEvents(pod, now, describeStop) };
}

/** Returns the messages of a container's events by their reasons, in order. */
type DescribeStep = (container: Container, isInit: boolean) => Readonly<Record<string, string>>;

/** The node behaves as if it had every image already. */
function describeStart({ name, image, imagePullPolicy }: Container): Record<string, string> {
  const pull =
    imagePullPolicy === 'Always'
      ? { Pulling: `Pulling image "${image}"`, Pulled: `Successfully pulled image "${image}"` }
      : { Pulled: `Container image "${image}" already present on machine` };
  return { ...pull, Created: `Created container: ${name}`, Started: `Started container ${name}` };
}

function createContainerEvents(pod: Pod, now: string, describe: DescribeStep): object[] {
  const source = { component: 'kubelet', host: NODE_NAME };
  return (['initContainers', 'containers'] as const).flatMap(field =>
    (pod.spec?.[field] ?? []).flatMap(container =>
      Object.entries(describe(container, field === 'initContainers')).map(([reason, message]) =>
        createEvent(pod, now, { source, reason, message, fieldPath: `spec.${field}{${container.name}}` }),
      ),
    ),
  );
}

function applyReadinessGates(pod: Pod, now: string): Action[] {
  if (pod.spec?.readinessGates === undefined || findCondition(pod, 'ContainersReady')?.status !== 'True') return [];
  const ready = evaluateReadinessGates(pod);
  if (findCondition(pod, 'Ready')?.status === ready.status) return [];
  return [patchStatus(pod, { conditions: mergeConditions(pod, now, [ready]) })];
}

/** Returns the condition `Ready` of a pod whose containers are ready. */
function evaluateReadinessGates(pod: Pod): Condition {
  const gates = pod.spec?.readinessGates ?? [];
  return gates.every(({ conditionType }) => findCondition(pod, conditionType)?.status === 'True')
    ? { type: 'Ready', status: 'True' }
    : { type: 'Ready', status: 'False', reason: 'ReadinessGatesNotReady' };
}

/** Returns the conditions of `pod`, with `updates` in place of those of the same type. */
export function mergeConditions(pod: Pod, now: string, updates: readonly Condition[]): Condition[] {
  const others = (pod.status?.conditions ?? []).filter(({ type }) => !updates.some(update => update.type === type));
  return [...others, ...updates.map(update => ({ ...update, lastTransitionTime: now }))];
}

/** No two objects have the same resource version, so the addresses are unique without an allocator to reset. */
function derivePodIp(pod: Pod): string {
  const revision = Number(pod.metadata.resourceVersion);
  return `241.${(revision >>> 16) & 0xff}.${(revision >>> 8) & 0xff}.${revision & 0xff}`;
}
