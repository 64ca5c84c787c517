/**
 * A test that leaves much behind, and the views in which a reset must have removed all of it. Every run takes the same
 * names, address and node port, so that anything left of the previous one makes it fail.
 */
import assert from 'node:assert/strict';
import type { Kubernetes } from 'kvorum/kubernetes';
import { eventually } from '../../support/wait.js';

type Api = Kubernetes['api'];

interface Item {
  readonly metadata: { readonly uid: string; readonly resourceVersion: string; readonly deletionTimestamp?: string };
  readonly size?: number;
  readonly data?: object;
}

/** For each view, whether it shows the state of the checkpoint. */
export type Views = Readonly<Record<string, () => Promise<boolean>>>;

export const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
export const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
export const GADGETS = '/apis/example.test/v1/namespaces/default/gadgets';
export const POD_SPEC = { containers: [{ name: 'main', image: 'nginx' }] };
const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const LISTED = ['/api/v1/namespaces', '/api/v1/configmaps', '/api/v1/services', '/apis/example.test/v1/gadgets'];
const FINALIZERS = ['example.test/never'];

export const create = (api: Api, path: string, body: object) =>
  api.request<Record<string, unknown>>('POST', path, { body });

/** Unlike a POST, server-side apply creates the first objects of a new definition without a delay. */
const apply = (api: Api, path: string, body: object) =>
  api.request<Record<string, unknown>>('PATCH', `${path}?fieldManager=test`, {
    body,
    headers: { 'content-type': 'application/apply-patch+yaml' },
  });

export function defineVersions(field: string): object[] {
  const schema = { openAPIV3Schema: { type: 'object', properties: { [field]: { type: 'integer' } } } };
  return [{ name: 'v1', served: true, storage: true, schema }];
}

/** Creates a definition with one integer field, and waits until it is served. */
async function define(api: Api, kind: string, field: string): Promise<void> {
  const plural = `${kind.toLowerCase()}s`;
  const spec = { group: 'example.test', scope: 'Namespaced', names: { plural, kind }, versions: defineVersions(field) };
  await create(api, DEFINITIONS, { metadata: { name: `${plural}.example.test` }, spec });
  await eventually(
    () => api.send('GET', `/apis/example.test/v1/${plural}`),
    ({ status }) => status === 200,
  );
}

/** Creates what a suite would install before its checkpoint. */
export async function createFixtures(api: Api): Promise<void> {
  await define(api, 'Gadget', 'size');
  await apply(api, `${GADGETS}/fixture`, {
    apiVersion: 'example.test/v1',
    kind: 'Gadget',
    metadata: { name: 'fixture' },
    size: 1,
  });
  await create(api, CONFIG_MAPS, { metadata: { name: 'fixture' }, data: { color: 'red' } });
}

export async function runDirtyTest(api: Api, round: number): Promise<void> {
  const namespace = '/api/v1/namespaces/dirty';
  // The handler of the previous round's definition would prune this field.
  const field = `field${round}`;
  const named = (name: string) => ({ metadata: { name, finalizers: FINALIZERS } });
  const role = (resource: string) => ({
    metadata: { name: 'alice' },
    rules: [{ verbs: ['get'], apiGroups: [''], resources: [resource] }],
  });
  const binding = (kind: string) => ({
    metadata: { name: 'alice' },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind, name: 'alice' },
    subjects: [{ kind: 'User', name: 'alice' }],
  });
  const service = { type: 'NodePort', clusterIP: '10.0.0.77', ports: [{ port: 80, nodePort: 30_077 }] };
  const event = { metadata: { name: 'event' }, involvedObject: { kind: 'Pod', namespace: 'dirty', name: 'pod' } };
  const createWidget = async (name: string): Promise<void> => {
    const widget = { apiVersion: 'example.test/v1', kind: 'Widget', ...named(name), [field]: 1 };
    assert.equal((await apply(api, `/apis/example.test/v1/namespaces/dirty/widgets/${name}`, widget))[field], 1);
  };
  await Promise.all([create(api, '/api/v1/namespaces', named('dirty')), define(api, 'Widget', field)]);
  await Promise.all([
    ...['a', 'b', 'c', 'd', 'e'].map(name => create(api, `${namespace}/configmaps`, named(name))),
    ...['a', 'b'].map(createWidget),
    create(api, `${namespace}/services`, { ...named('service'), spec: service }),
    create(api, `${namespace}/pods`, { metadata: { name: 'pod' }, spec: POD_SPEC }),
    create(api, `${namespace}/events`, event),
    create(api, `${RBAC}/namespaces/default/roles`, role('secrets')),
    create(api, `${RBAC}/namespaces/default/rolebindings`, binding('Role')),
    create(api, `${RBAC}/clusterroles`, role('nodes')),
    create(api, `${RBAC}/clusterrolebindings`, binding('ClusterRole')),
    create(api, GADGETS, { apiVersion: 'example.test/v1', kind: 'Gadget', ...named('extra') }),
    api.request('PATCH', `${GADGETS}/fixture`, { body: { size: 2 } }),
    api.request('DELETE', `${CONFIG_MAPS}/fixture`),
  ]);
  await Promise.all([api.request('DELETE', `${namespace}/configmaps/a`), api.request('DELETE', namespace)]);
  await createRejectingWebhook(api, 'validating');
  await eventually(async () => !(await admitsConfigMap(api)) && (await isAliceAllowed(api)).every(Boolean));
}

/** The webhook's service does not exist, so the API server rejects every new config map without a connection. */
export async function createRejectingWebhook(
  api: Api,
  type: 'validating' | 'mutating',
  namespaceSelector = {},
): Promise<void> {
  const webhook = {
    name: 'reject.example.test',
    clientConfig: { service: { namespace: 'default', name: 'missing' } },
    namespaceSelector,
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    rules: [{ operations: ['CREATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['configmaps'] }],
  };
  const path = `/apis/admissionregistration.k8s.io/v1/${type}webhookconfigurations`;
  await create(api, path, { metadata: { name: 'reject' }, webhooks: [webhook] });
}

export async function admitsConfigMap(api: Api): Promise<boolean> {
  return (
    (await api.send('POST', `${CONFIG_MAPS}?dryRun=All`, { body: { metadata: { name: 'probe' } } })).status === 201
  );
}

/** Returns the decisions for her role and her cluster role. */
function isAliceAllowed(api: Api): Promise<boolean[]> {
  const reviews = [{ namespace: 'default', resource: 'secrets' }, { resource: 'nodes' }].map(async attributes => {
    const spec = { user: 'alice', resourceAttributes: { verb: 'get', ...attributes } };
    const { status } = await create(api, '/apis/authorization.k8s.io/v1/subjectaccessreviews', { spec });
    return (status as { allowed: boolean }).allowed;
  });
  return Promise.all(reviews);
}

/** Must be called at the checkpoint. */
export async function openViews(api: Api): Promise<Views> {
  const list = async (): Promise<string> => {
    const lists = await Promise.all(LISTED.map(path => api.request<{ items: Item[] }>('GET', path)));
    return summarize(lists.flatMap(({ items }) => items));
  };
  const clean = await list();
  const getStatus = async (path: string): Promise<number> => (await api.send('GET', path)).status;
  return {
    async gets() {
      const statuses = await Promise.all(['/api/v1/namespaces/dirty', `${CONFIG_MAPS}/fixture`].map(getStatus));
      return statuses.join() === '404,200';
    },
    lists: async () => (await list()) === clean,
    roles: async () => !(await isAliceAllowed(api)).some(Boolean),
    webhooks: () => admitsConfigMap(api),
    definitions: async () => (await getStatus('/apis/example.test/v1/widgets')) === 404,
  };
}

/** Returns the names of the views whose first response is stale. */
export async function findStaleViews(views: Views): Promise<string[]> {
  const results = await Promise.all(
    Object.entries(views).map(async ([name, isClean]) => ((await isClean()) ? [] : name)),
  );
  return results.flat();
}

/**
 * Starts informers that list once and then only watch. Resolves with a function that returns whether they show the
 * objects that they started with, and that throws if a watch has reported an error.
 */
export async function startInformers(api: Api, signal: AbortSignal): Promise<() => boolean> {
  const cache = new Map<string, Item>();
  let failure: unknown;
  const follow = async (path: string, first: string): Promise<void> => {
    for (let version = first; ; ) {
      await api.watch<Item>(
        `${path}?resourceVersion=${version}`,
        ({ type, object }) => {
          assert.notEqual(type, 'ERROR', JSON.stringify(object));
          if (type === 'DELETED') cache.delete(object.metadata.uid);
          else cache.set(object.metadata.uid, object);
          version = object.metadata.resourceVersion;
        },
        signal,
      );
    }
  };
  for (const path of LISTED) {
    const { items, metadata } = await api.request<Item & { items: Item[] }>('GET', path);
    for (const item of items) cache.set(item.metadata.uid, item);
    follow(path, metadata.resourceVersion).catch(error => {
      failure = error;
    });
  }
  const clean = summarize([...cache.values()]);
  return () => {
    if (failure !== undefined) throw failure;
    return summarize([...cache.values()]) === clean;
  };
}

function summarize(items: readonly Item[]): string {
  const lines = items.map(({ metadata, size, data }) =>
    JSON.stringify([metadata.uid, metadata.deletionTimestamp, size, data]),
  );
  return lines.sort().join('\n');
}
