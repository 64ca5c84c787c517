/** The order in which an operator that runs for a whole suite sees a reset delete owners and their dependents. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, test } from 'node:test';
import { type Kubernetes, startKubernetes } from 'kvorum/kubernetes';
import { KUBERNETES_OPTIONS, NEEDS_KUBERNETES } from '../../support/kubernetes.js';
import { eventually, withDeadline } from '../../support/wait.js';
import { CONFIG_MAPS, create, createFixtures, GADGETS, POD_SPEC } from './dirty-test.js';

const TEMPLATES = '/api/v1/namespaces/default/podtemplates';
const GADGET_KEYS = '/registry/example.test/gadgets/';

function referTo({ apiVersion, kind, metadata }: Record<string, unknown>): object[] {
  const { name, uid } = metadata as { name: string; uid: string };
  return [{ apiVersion, kind, name, uid }];
}

describe('a reset of Kubernetes with owners', NEEDS_KUBERNETES, () => {
  let k8s: Kubernetes;
  let api: Kubernetes['api'];
  /** The events of the operator's watches, one for each kind. */
  const events: string[] = [];
  const createGadget = (name: string) =>
    create(api, GADGETS, { apiVersion: 'example.test/v1', kind: 'Gadget', metadata: { name } });
  const createTemplate = (metadata: object) => create(api, TEMPLATES, { metadata, template: { spec: POD_SPEC } });
  const holdEvents = (prefix: string) =>
    k8s.cluster.inject({ method: 'Watch', prefix, hold: true, times: Number.POSITIVE_INFINITY });

  before(async () => {
    // One member sends an event to the open watches before the reset can open its own.
    k8s = await startKubernetes({ ...KUBERNETES_OPTIONS, cluster: { members: 1, logLevel: 'silent' } });
    api = k8s.api;
    await createFixtures(api);
    const { revision } = await k8s.checkpoint();
    for (const path of [TEMPLATES, GADGETS, CONFIG_MAPS]) {
      const onEvent = () => events.push(path === CONFIG_MAPS ? 'child' : 'owner');
      api.watch(`${path}?resourceVersion=${revision}`, onEvent).catch(() => {});
    }
  });
  beforeEach(() => {
    k8s.cluster.heal();
    events.length = 0;
  });
  after(() => k8s?.close());

  /** Each `prepare` writes an owner, and resolves with the references of its dependent. */
  const cases = [
    {
      title: 'a new owner',
      prefix: '/registry/podtemplates/',
      prepare: async () => referTo(await createTemplate({ name: 'owner' })),
    },
    {
      title: 'a changed owner',
      prefix: GADGET_KEYS,
      prepare: async () => referTo(await api.request('PATCH', `${GADGETS}/fixture`, { body: { size: 2 } })),
    },
    {
      title: 'a custom resource that it does not refer to',
      prefix: GADGET_KEYS,
      prepare: () => createGadget('owner').then(() => []),
    },
  ];
  for (const { title, prefix, prepare } of cases) {
    test(`keeps a child until the API server has sent the event of ${title}`, async () => {
      await create(api, CONFIG_MAPS, { metadata: { name: 'child', ownerReferences: await prepare() } });
      await eventually(() => events.length === 2);
      events.length = 0;

      const rule = holdEvents(prefix);
      const resetting = k8s.reset();
      const forOperator = await withDeadline(rule.next(), "the event for the operator's watch");
      await withDeadline(rule.next(), "the event for the reset's own watch");
      assert.equal((await api.send('GET', `${CONFIG_MAPS}/child`)).status, 200);
      forOperator.release();
      await eventually(() => events.length > 0);
      rule.remove();
      await resetting;
      await eventually(() => events.includes('child'));
      assert.deepEqual(events, ['owner', 'child']);
    });
  }

  test('deletes a long chain and a cycle of owners, also if the event of an owner never arrives', async () => {
    let last = await createGadget('root');
    for (let level = 0; level < 60; level += 1) {
      last = await createTemplate({ name: `level${level}`, ownerReferences: referTo(last) });
    }
    const first = await createTemplate({ name: 'first' });
    const ownerReferences = referTo(await createTemplate({ name: 'second', ownerReferences: referTo(first) }));
    await api.request('PATCH', `${TEMPLATES}/first`, { body: { metadata: { ownerReferences } } });
    holdEvents(GADGET_KEYS);
    await k8s.reset();
    assert.deepEqual((await api.request<{ items: object[] }>('GET', TEMPLATES)).items, []);
  });
});
