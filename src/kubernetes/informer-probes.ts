/**
 * For each informer of the API server: marker objects, and a request that shows whether it has received them.
 *
 * A marker affects no request except its probe. Its name is unique, so that an earlier marker cannot satisfy the probe.
 * Probes write nothing: they are dry runs and reads.
 *
 * The user's webhooks and policies may reject any write, as a webhook does whose server is stopped. A probe therefore
 * gets its result before they are consulted, or uses a request to which they do not apply.
 *
 * Two informers cannot always be observed, and may then lag after a reset: that of namespaces without the plugin
 * MutatingAdmissionWebhook, and that of validating webhooks if a mutating webhook or a policy rejects pod templates in
 * `kube-public`.
 *
 * The wording of errors differs between releases, so a probe searches a message only for the name of its own marker.
 */
import { type ApiClient, ApiError, type ApiResponse } from './api-client.js';
import { Discovery } from './controllers/resources.js';
import { DEFINITIONS, isServed } from './definitions.js';
import type { Flags } from './program.js';
import { REGISTRY } from './registry.js';
import type { SavedObjects } from './saved-objects.js';
import { toPlainJson } from './values/data.js';
import { decodeObject } from './values/decoder.js';

export interface Probe {
  /** The kind of objects, for messages. */
  readonly subject: string;
  /** Objects by their keys, which are relative to the registry. */
  readonly markers: Readonly<Record<string, object>>;
  /** Whether the probe is valid only after all others have succeeded. */
  readonly isLast?: boolean;
  /** May also throw, with a message that says what the API server did instead. */
  readonly hasEffect: (api: ApiClient) => Promise<boolean>;
}

interface ProbeSelection {
  /** The keys that have been written or deleted. */
  readonly keys: readonly string[];
  readonly savedObjects: Pick<SavedObjects, 'get'>;
  readonly flags: Flags;
  readonly minorVersion: number;
  readonly usesRbac: boolean;
  /** Differs from call to call. */
  readonly number: number;
}

/** The body of a rejection. */
interface Status {
  readonly message?: string;
  readonly details?: { readonly kind?: string; readonly causes?: readonly { readonly field?: string }[] };
}

const RBAC_GROUP = 'rbac.authorization.k8s.io';
const ADMISSION_GROUP = 'admissionregistration.k8s.io';
const ADMISSION_VERSION = `${ADMISSION_GROUP}/v1`;
const MARKER_GROUP = 'reset.kvorum.invalid';
/** It always exists, and cannot be deleted. */
const PROBE_NAMESPACE = 'kube-public';
const PROBE_RULE = { operations: ['CREATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['podtemplates'] };
const POD_SPEC = { containers: [{ name: 'probe', image: 'probe' }] };

export function selectProbes({ keys, savedObjects, flags, minorVersion, usesRbac, number }: ProbeSelection): Probe[] {
  const name = `kvorum-reset-${number}`;
  const has = (...resources: string[]): boolean =>
    resources.some(resource => keys.some(key => key.startsWith(`${REGISTRY}${resource}/`)));
  const lists = (flag: string, item: string): boolean => String(flags[flag]).split(',').includes(item);
  const admits = (plugin: string): boolean =>
    flags['admission-control'] === undefined
      ? !lists('disable-admission-plugins', plugin)
      : lists('admission-control', plugin);
  const definitions = keys.filter(key => key.startsWith(DEFINITIONS));
  return [
    usesRbac && has('clusterroles', 'clusterrolebindings') && probeRoles(name),
    usesRbac && has('roles', 'rolebindings') && probeRoles(name, PROBE_NAMESPACE),
    admits('MutatingAdmissionWebhook') && has('mutatingwebhookconfigurations') && probeMutatingWebhooks(name),
    admits('MutatingAdmissionWebhook') && has('namespaces') && probeNamespaces(name, savedObjects),
    admits('ValidatingAdmissionWebhook') && has('validatingwebhookconfigurations') && probeValidatingWebhooks(name),
    admits('ValidatingAdmissionPolicy') &&
      has('validatingadmissionpolicies', 'validatingadmissionpolicybindings') &&
      probePolicies(name, minorVersion),
    admits('Priority') && has('priorityclasses') && probePriorityClasses(name),
    definitions.length > 0 && probeDefinitions(name, definitions, savedObjects, minorVersion),
  ].filter(probe => probe !== false);
}

/** Reads as the marker's user, because an access review would be subject to webhooks. */
function probeRoles(name: string, namespace?: string): Probe {
  const [kind, path] = namespace === undefined ? ['ClusterRole', name] : ['Role', `${namespace}/${name}`];
  const common = { apiVersion: `${RBAC_GROUP}/v1`, metadata: { name, namespace } };
  const user = `${name}-${kind}`;
  const url = `/apis/${MARKER_GROUP}/v1${namespace === undefined ? '' : `/namespaces/${namespace}`}/probes/probe`;
  // Without a group, the user would also have the permissions of all authenticated users.
  const headers = { 'impersonate-user': user, 'impersonate-group': 'system:unauthenticated' };
  return {
    subject: 'roles',
    markers: {
      [`${kind.toLowerCase()}s/${path}`]: {
        ...common,
        kind,
        rules: [{ verbs: ['get'], apiGroups: [MARKER_GROUP], resources: ['probes'] }],
      },
      [`${kind.toLowerCase()}bindings/${path}`]: {
        ...common,
        kind: `${kind}Binding`,
        roleRef: { apiGroup: RBAC_GROUP, kind, name },
        subjects: [{ apiGroup: RBAC_GROUP, kind: 'User', name: user }],
      },
    },
    async hasEffect(api) {
      const response = await api.send('GET', url, { headers });
      return response.status === 404 || throwIfRejected(response);
    },
  };
}

function probeMutatingWebhooks(name: string): Probe {
  const label = `${name}-mutating`;
  return {
    subject: 'mutating webhooks',
    markers: describeWebhook('Mutating', label),
    hasEffect: api => isRejectedBy(api, label),
  };
}

/** No request reaches validating webhooks without passing the mutating ones and the policies. */
function probeValidatingWebhooks(name: string): Probe {
  const label = `${name}-validating`;
  // All validating webhooks are matched before one is called. With an invalid selector, the marker fails first.
  const namespaceSelector = { matchExpressions: [{ key: MARKER_GROUP, operator: label }] };
  return {
    subject: 'validating webhooks',
    markers: describeWebhook('Validating', label, namespaceSelector),
    isLast: true,
    async hasEffect(api) {
      const response = await createDryRun(api, label);
      if (response.body.message?.includes(label)) return true;
      if (response.status < 300) return false;
      // Those are current by now. If they reject the request, the informer cannot be observed.
      // Only a policy's rejection has both the name of the resource and a cause.
      const { kind, causes } = response.body.details ?? {};
      if (kind === 'podtemplates' && causes !== undefined) return true;
      // Validation rejects a template without containers, unless a mutating webhook has done so before.
      const { body } = await createDryRun(api, label, {});
      const isValidated = body.details?.causes?.some(({ field }) => field?.endsWith('spec.containers'));
      return !isValidated || throwIfRejected(response);
    },
  };
}

/**
 * The API server reads a namespace that its informer lacks from the store, so a new one would prove nothing. The marker
 * is therefore a label on an existing one, which a webhook selects.
 */
function probeNamespaces(name: string, savedObjects: ProbeSelection['savedObjects']): Probe | false {
  const key = `namespaces/${PROBE_NAMESPACE}`;
  const decoded = decodeObject(savedObjects.get(REGISTRY + key) ?? new Uint8Array());
  // It has no metadata if it is encrypted.
  if (!decoded?.has('metadata')) return false;
  const { metadata, ...rest } = toPlainJson(decoded) as { metadata: { labels?: object } };
  const label = `${name}-namespace`;
  return {
    subject: 'namespaces',
    markers: {
      [key]: { ...rest, metadata: { ...metadata, labels: { ...metadata.labels, [MARKER_GROUP]: label } } },
      ...describeWebhook('Mutating', label, selectLabel(label)),
    },
    hasEffect: api => isRejectedBy(api, label),
  };
}

/** A webhook with side effects rejects a dry run without being called. */
function describeWebhook(type: 'Validating' | 'Mutating', label: string, namespaceSelector = {}): Probe['markers'] {
  const webhook = {
    name: label,
    sideEffects: 'Some',
    rules: [PROBE_RULE],
    objectSelector: selectLabel(label),
    namespaceSelector,
    clientConfig: {},
    admissionReviewVersions: ['v1'],
  };
  const kind = `${type}WebhookConfiguration`;
  // Configurations apply in the order of their names, and no valid name precedes this one.
  const name = `-${label}`;
  const marker = { apiVersion: ADMISSION_VERSION, kind, metadata: { name }, webhooks: [webhook] };
  return { [`${kind.toLowerCase()}s/${name}`]: marker };
}

/**
 * Policies apply to webhook configurations, but webhooks do not, and a warning is sent even if another policy denies the
 * request. The API server compiles policies once a second, so this probe takes up to that long.
 */
function probePolicies(name: string, minorVersion: number): Probe {
  const label = `${name}-policy`;
  const common = {
    apiVersion: minorVersion < 30 ? `${ADMISSION_VERSION}beta1` : ADMISSION_VERSION,
    metadata: { name: label },
  };
  const resource = 'validatingwebhookconfigurations';
  const rule = { ...PROBE_RULE, apiGroups: [ADMISSION_GROUP], resources: [resource] };
  const matchConstraints = { resourceRules: [rule], objectSelector: selectLabel(label) };
  const body = { metadata: { name: label, labels: { [MARKER_GROUP]: label } } };
  return {
    subject: 'admission policies',
    markers: {
      [`validatingadmissionpolicies/${label}`]: {
        ...common,
        kind: 'ValidatingAdmissionPolicy',
        spec: { matchConstraints, validations: [{ expression: 'false' }] },
      },
      [`validatingadmissionpolicybindings/${label}`]: {
        ...common,
        kind: 'ValidatingAdmissionPolicyBinding',
        spec: { policyName: label, validationActions: ['Warn'] },
      },
    },
    async hasEffect(api) {
      const response = await api.send('POST', `/apis/${ADMISSION_VERSION}/${resource}?dryRun=All`, { body });
      return String(response.headers.warning).includes(`'${label}'`) || throwIfRejected(response);
    },
  };
}

/** The priority plugin precedes the webhooks, and rejects the pod either way: for its class, or for its priority. */
function probePriorityClasses(name: string): Probe {
  const marker = { apiVersion: 'scheduling.k8s.io/v1', kind: 'PriorityClass', metadata: { name }, value: 0 };
  // A mirror pod needs no service account.
  const metadata = { name: 'probe', annotations: { 'kubernetes.io/config.mirror': name } };
  const body = { metadata, spec: { ...POD_SPEC, priorityClassName: name, priority: 1 } };
  return {
    subject: 'priority classes',
    markers: { [`priorityclasses/${name}`]: marker },
    async hasEffect(api) {
      const path = `/api/v1/namespaces/${PROBE_NAMESPACE}/pods?dryRun=All`;
      const response = await api.send<Status>('POST', path, { body });
      // Only the error for an unknown class names it. An earlier plugin may reject the pod for its own reasons.
      return response.status === 403 ? !response.body.message?.includes(name) : throwIfRejected(response);
    },
  };
}

/**
 * Discovery shows which definitions are served. A restored one may differ only in its schema, and then needs a marker:
 * a definition that serves nothing, and whose names the API server accepts when it receives it.
 */
function probeDefinitions(
  name: string,
  keys: readonly string[],
  savedObjects: ProbeSelection['savedObjects'],
  minorVersion: number,
): Probe {
  const expected = keys.map(key => {
    const value = savedObjects.get(key);
    return { name: key.slice(DEFINITIONS.length), isServed: value !== undefined && isServed(value) };
  });
  // Before aggregated discovery, a version disappears with its API service, while its definition may still be served.
  const needsMarker = minorVersion < 27 || keys.some(key => savedObjects.get(key) !== undefined);
  const markerName = `${name}.${MARKER_GROUP}`;
  const schema = { openAPIV3Schema: { type: 'object' } };
  const marker = {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: markerName, uid: name, generation: 1, creationTimestamp: '2000-01-01T00:00:00Z' },
    spec: {
      group: MARKER_GROUP,
      scope: 'Cluster',
      names: { plural: name, kind: name.replaceAll('-', '').toUpperCase() },
      versions: [{ name: 'v1', served: false, storage: true, schema }],
    },
  };
  const hasStatus = async (api: ApiClient): Promise<boolean> => {
    const path = `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/${markerName}`;
    return Boolean((await api.request<{ status?: { conditions?: unknown } }>('GET', path)).status?.conditions);
  };
  return {
    subject: 'custom resource definitions',
    markers: needsMarker ? { [DEFINITIONS.slice(REGISTRY.length) + markerName]: marker } : {},
    async hasEffect(api) {
      if (needsMarker && !(await hasStatus(api))) return false;
      const served = await listServedResources(
        api,
        expected.map(each => each.name.replace(/^.*?\./, '')),
      );
      return expected.every(each => each.isServed === undefined || each.isServed === served.includes(each.name));
    },
  };
}

async function isRejectedBy(api: ApiClient, label: string): Promise<boolean> {
  const response = await createDryRun(api, label);
  return response.body.message?.includes(label) || throwIfRejected(response);
}

function throwIfRejected(response: ApiResponse<unknown>): false {
  if (response.status >= 300) throw new ApiError(response);
  return false;
}

function selectLabel(label: string): object {
  return { matchLabels: { [MARKER_GROUP]: label } };
}

function createDryRun(api: ApiClient, label: string, spec: object = POD_SPEC): Promise<ApiResponse<Status>> {
  const body = { metadata: { name: 'probe', labels: { [MARKER_GROUP]: label } }, template: { spec } };
  return api.send('POST', `/api/v1/namespaces/${PROBE_NAMESPACE}/podtemplates?dryRun=All`, { body });
}

interface DiscoveredGroup {
  readonly metadata: { readonly name: string };
  readonly versions?: readonly { readonly resources?: readonly { readonly resource: string }[] }[];
}

/** Returns the names in the form `plural.group`, at least those in `groups`. */
async function listServedResources(api: ApiClient, groups: readonly string[]): Promise<string[]> {
  const aggregated = ['v2', 'v2beta1'].map(
    v => `application/json;g=apidiscovery.k8s.io;v=${v};as=APIGroupDiscoveryList`,
  );
  const accept = [...aggregated, 'application/json'].join(',');
  const { items } = await api.request<{ items?: DiscoveredGroup[] }>('GET', '/apis', { headers: { accept } });
  if (items === undefined) {
    const discovery = new Discovery(api);
    return (await Promise.all([...new Set(groups)].map(group => discovery.listGroup(group)))).flat();
  }
  return items.flatMap(({ metadata, versions = [] }) =>
    versions.flatMap(({ resources = [] }) => resources.map(({ resource }) => `${resource}.${metadata.name}`)),
  );
}
