/** Runs all scenarios at once on one control plane. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Kubernetes } from 'kvorum/kubernetes';
import { needsRelease } from '../../support/kubernetes.js';
import { Objects } from './objects.js';
import { FIRST_RELEASES, SCENARIOS, summarize } from './scenarios.js';

export async function runScenarios(t: TestContext, k8s: Kubernetes): Promise<void> {
  const initial = await k8s.checkpoint();
  t.after(() => initial.restore());
  const runs = Object.entries(SCENARIOS).map(([title, scenario], at) => {
    const objects = new Objects(k8s, `scenario-${at}`);
    const { skip } = needsRelease(FIRST_RELEASES[title] ?? 0);
    const remaining = skip
      ? []
      : objects.create('Namespace', objects.namespace).then(namespace => scenario(objects, namespace));
    return { title, objects, skip, remaining };
  });
  await Promise.allSettled(runs.map(({ remaining }) => remaining));
  // A checkpoint waits for the controllers, so a wrong deletion has happened by now.
  await k8s.checkpoint();
  for (const { title, objects, skip, remaining } of runs) {
    await t.test(title, { skip }, async () => {
      for (const [object, expected] of await remaining) {
        assert.equal(summarize(await objects.read(object)), expected, object.path);
      }
    });
  }
}
