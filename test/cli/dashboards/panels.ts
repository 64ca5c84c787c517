/** Queries every panel of a running `dashboards --up` through Grafana's HTTP API, as a viewer without a login. */
import assert from 'node:assert/strict';
import type { Cluster } from 'kvorum';
import { type Dashboard, readDashboards, substituteVariables } from '../../support/dashboards.js';
import { eventually } from '../../support/wait.js';
import { startWorkload } from '../../support/workload.js';
import type { Run } from './support.js';

interface QueryResult {
  readonly error?: string;
  /** The first column of a frame has the times. */
  readonly frames?: readonly { readonly data?: { readonly values?: readonly (readonly unknown[])[] } }[];
}

/** Puts load on the cluster, and resolves when each query of each dashboard has returned a number. */
export async function checkPanels(run: Run, cluster: Cluster): Promise<void> {
  const call = async <Result>(path: string, body?: object): Promise<Result> => {
    const post = body && {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    };
    const response = await fetch(`${run.urlOf('Grafana')}${path}`, post);
    const text = await response.text();
    assert.ok(response.ok, `${path}: ${response.status} ${text}`);
    return JSON.parse(text) as Result;
  };
  const variables = {
    cluster: /^Cluster +(\S+)/m.exec(run.out)?.[1] ?? assert.fail(run.out),
    instance: new URL(cluster.endpoints[0] as string).host,
  };
  const withoutData = new Map<string, object>();
  for (const { uid, panels: shipped } of readDashboards().values()) {
    // Grafana may respond before it has provisioned the dashboards.
    await eventually(async () => (await fetch(`${run.urlOf('Grafana')}/api/dashboards/uid/${uid}`)).ok);
    const { panels, links = [] } = (await call<{ dashboard: Dashboard }>(`/api/dashboards/uid/${uid}`)).dashboard;
    assert.equal(panels.length, shipped.length, `the panels of ${uid}`);
    assert.ok(links.length > 0 && links.every(({ placement }) => placement === undefined), `the links of ${uid}`);
    for (const { id, title, targets = [] } of panels) {
      for (const target of targets) {
        const expr = substituteVariables(target.expr, variables);
        const datasource = { type: 'prometheus', uid: 'kvorum-prometheus' };
        const query = { ...target, refId: 'A', expr, datasource, intervalMs: 1_000, maxDataPoints: 300 };
        withoutData.set(`${uid}, panel ${id} (${title}), query ${target.refId}`, query);
      }
    }
  }
  assert.ok(withoutData.size > 0);
  const queryAll = async (): Promise<string[]> => {
    for (const [name, query] of withoutData) {
      const body = { from: 'now-5m', to: 'now', queries: [query] };
      const { error, frames = [] } = (await call<{ results: { A: QueryResult } }>('/api/ds/query', body)).results.A;
      assert.equal(error, undefined, name);
      if (frames.some(({ data }) => data?.values?.[1]?.some(Number.isFinite))) withoutData.delete(name);
    }
    return [...withoutData.keys()];
  };
  const workload = await startWorkload(cluster.endpoints, 200);
  await eventually(queryAll, names => names.length === 0).finally(() => workload.stop());
}
