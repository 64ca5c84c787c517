/** Follows the links between the dashboards as Grafana does, which keeps every value from a URL, allowed or not. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Dashboard, readDashboards } from '../support/dashboards.js';

const ALL = '$__all';
const MEMBERS = ['[::1]:1', '[::1]:2', '[::1]:3'] as const;
const [M1, M2, M3] = MEMBERS;
const CLUSTER = { datasource: ['other'], job: ['etcd & co'], cluster: ['shop'] };

const dashboards = [...readDashboards().values()];
const memberDashboard = dashboards.find(({ uid }) => uid === 'kvorum-member') as Dashboard;
const overviews = dashboards.filter(dashboard => dashboard !== memberDashboard);

interface Page {
  readonly dashboard: Dashboard;
  /** The values of each variable. */
  readonly values: Readonly<Record<string, readonly string[]>>;
}

function open(dashboard: Dashboard, parameters: URLSearchParams): Page {
  const values: Record<string, readonly string[]> = {};
  for (const { name, query, includeAll } of dashboard.templating.list ?? []) {
    const isFiltered = String(query).includes('instance=~"$instance"') && !values.instance?.includes(ALL);
    const options = MEMBERS.filter(member => !isFiltered || values.instance?.includes(member));
    const given = parameters.getAll(`var-${name}`);
    values[name] = given.length > 0 ? given : includeAll ? [ALL] : options.slice(0, 1);
  }
  return { dashboard, values };
}

function toParameters(values: Page['values']): URLSearchParams {
  return new URLSearchParams(
    Object.entries(values).flatMap(([name, all]) => all.map((value): [string, string] => [`var-${name}`, value])),
  );
}

const openWith = (dashboard: Dashboard, instance: readonly string[]): Page =>
  open(dashboard, toParameters({ ...CLUSTER, instance }));

function follow({ dashboard, values }: Page, to: Dashboard): Page {
  const link = dashboard.links?.find(({ url }) => url?.startsWith(`/d/${to.uid}?`));
  assert.ok(link?.url !== undefined, `${dashboard.uid} has no link to ${to.uid}`);
  const query = link.url.slice(link.url.indexOf('?')).replace(/\$\{(\w+):(\w+)\}/g, (text, name: string, format) => {
    const selected = values[name] ?? assert.fail(`unknown variable in ${text}`);
    if (format === 'queryparam') return String(toParameters({ [name]: selected }));
    return format === 'percentencode' ? encodeURIComponent(selected.join()) : assert.fail(`unknown format in ${text}`);
  });
  return open(to, new URLSearchParams(link.includeVars ? `${query}&${toParameters(values)}` : query));
}

function assertShows({ dashboard, values }: Page, instance: readonly string[]): void {
  const shown = Object.fromEntries([...Object.keys(CLUSTER), 'instance'].map(name => [name, values[name]]));
  assert.deepEqual(shown, { ...CLUSTER, instance }, dashboard.uid);
}

test('every dashboard links to the others from the toolbar, and keeps the time range', () => {
  for (const { uid, links = [] } of dashboards) {
    assert.deepEqual(
      // The toolbar shows the links without a placement.
      links.map(({ url, keepTime, placement }) => [url?.split('?')[0], keepTime, placement]).sort(),
      dashboards.filter(other => other.uid !== uid).map(other => [`/d/${other.uid}`, true, undefined]),
    );
  }
});

test('a link to the Member dashboard opens one of the selected members', () => {
  for (const from of overviews) {
    assertShows(follow(openWith(from, [ALL]), memberDashboard), [M1]);
    assertShows(follow(openWith(from, [M3]), memberDashboard), [M3]);
    assertShows(follow(openWith(from, [M2, M3]), memberDashboard), [M2]);
  }
});

test('a link from the Member dashboard shows all members', () => {
  for (const to of overviews) assertShows(follow(openWith(memberDashboard, [M2]), to), [ALL]);
});

test('a link between the other dashboards keeps the selected members', () => {
  for (const from of overviews) {
    for (const to of overviews.filter(other => other !== from)) {
      for (const selected of [[ALL], [M2], [M2, M3]]) assertShows(follow(openWith(from, selected), to), selected);
    }
  }
});

test('var-instance in a saved URL selects the member in the queries of every dashboard', () => {
  for (const dashboard of dashboards) {
    assertShows(openWith(dashboard, [M2]), [M2]);
    assert.ok(dashboard.templating.list?.every(({ name, skipUrlSync }) => name !== 'instance' || !skipUrlSync));
    assert.match(JSON.stringify(dashboard.panels), /instance=~?\\"\$instance\\"/);
  }
});
