/**
 * Static checks of dashboards/: complete panels that do not overlap, expressions and rules that parse, alerts that fire
 * when they should (rules.yml).
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { scrape } from '../support/exposition.js';
import { packageRoot } from '../support/package-root.js';
import { requirePeer } from '../support/peers.js';
import { type Dashboard, type Panel, promtool, readDashboards, substituteVariables } from '../support/prometheus.js';
import { createTempDirectory } from '../support/server-process.js';
import { findViolations } from './schema.js';

const UNITS = ['none', 's', 'bytes', 'Bps', 'ops', 'reqps', 'percentunit'];
const PANEL_TYPES = ['stat', 'timeseries', 'state-timeline'];
const rules = ['alerts.yml', 'recording.yml'].map(name => join(packageRoot, 'dashboards', 'prometheus', 'rules', name));

test('every panel has a title, description, unit and thresholds, and none overlap', () => {
  const dashboards = readDashboards();
  assert.deepEqual(
    [...dashboards.keys()],
    ['client-api.json', 'cluster.json', 'member.json', 'rings-and-threads.json'],
  );
  assert.equal(new Set([...dashboards.values()].map(({ uid }) => uid)).size, dashboards.size);
  for (const [name, dashboard] of dashboards) {
    assert.deepEqual(
      dashboard.templating.list.map(variable => variable.name),
      ['datasource', 'job', 'instance'],
    );
    assert.equal(new Set(dashboard.panels.map(({ id }) => id)).size, dashboard.panels.length, `${name}: ids`);
    assert.deepEqual(overlaps(dashboard), [], name);
    for (const panel of dashboard.panels.filter(({ type }) => type !== 'row')) {
      assert.deepEqual(findOmissions(panel), [], `${name}: ${panel.title}`);
    }
  }
});

function findOmissions(panel: Panel): string[] {
  const found: string[] = [];
  const { unit, thresholds } = panel.fieldConfig?.defaults ?? {};
  const steps = thresholds?.steps ?? [];
  const limits = steps.slice(1).map(({ value }) => value ?? Number.NaN);
  const targets = panel.targets ?? [];
  if (!PANEL_TYPES.includes(panel.type)) found.push(`type ${panel.type}`);
  if (panel.title === '' || !/\.$/.test(panel.description ?? '')) found.push('title or description');
  if (unit === undefined || !UNITS.includes(unit)) found.push(`unit ${unit}`);
  if (steps[0]?.value !== null || limits.some((limit, at) => !(limit > (limits[at - 1] ?? -1))))
    found.push('thresholds');
  if (targets.length === 0 || new Set(targets.map(({ refId }) => refId)).size < targets.length) found.push('refIds');
  if (targets.length > 1 && targets.some(({ legendFormat }) => legendFormat === '')) found.push('legend');
  for (const { expr } of targets) {
    if (!expr.includes('job="$job"') || !expr.includes('instance=~"$instance"')) found.push(`variables in ${expr}`);
  }
  return found;
}

function overlaps({ panels }: Dashboard): string[] {
  const found: string[] = [];
  panels.forEach((one, at) => {
    if (one.gridPos.x + one.gridPos.w > 24) found.push(`${one.title} is too far right`);
    for (const other of panels.slice(at + 1)) {
      const [a, b] = [one.gridPos, other.gridPos];
      const apart = a.x + a.w <= b.x || b.x + b.w <= a.x || a.y + a.h <= b.y || b.y + b.h <= a.y;
      if (!apart) found.push(`${one.title} and ${other.title}`);
    }
  });
  return found;
}

test("the dashboards match Grafana's schema", () => {
  for (const [name, dashboard] of readDashboards()) {
    assert.deepEqual(findViolations(dashboard), [], name);
    const [, second] = dashboard.panels as unknown as [unknown, { options: Record<string, unknown> }];
    second.options.colourMode = 'value';
    delete second.options.colorMode;
    assert.deepEqual(findViolations(dashboard), [
      'panels 1 options colorMode: missing',
      'panels 1 options colourMode: not in the schema',
    ]);
  }
});

test('promtool accepts the configuration, rules and panel expressions, and the rule tests pass', async t => {
  if (requirePeer(t, 'promtool') === undefined) return;
  await using directory = await temporary();
  const expressions = [...readDashboards().values()].flatMap(({ panels }) =>
    panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => substituteVariables(expr, '.*'))),
  );
  const asRules = expressions.map((expr, at) => ({ record: `panel:expression:${at}`, expr }));
  const file = join(directory.path, 'panels.json');
  writeFileSync(file, JSON.stringify({ groups: [{ name: 'panels', rules: asRules }] }));
  const checks = [
    ['check', 'config', '--lint=all', '--lint-fatal', join(packageRoot, 'dashboards', 'prometheus', 'prometheus.yml')],
    ['check', 'rules', '--lint=all', '--lint-fatal', ...rules, file],
    ['test', 'rules', join(packageRoot, 'test', 'dashboards', 'rules.yml')],
  ];
  for (const check of checks) {
    const { code, text } = await promtool(check);
    assert.equal(code, 0, text);
  }
  assert.ok(expressions.length > 100, `${expressions.length} expressions`);
});

test('every query uses only exposed or recorded metrics', async () => {
  await using cluster = await startCluster({ members: 1, metrics: 'extensive', logLevel: 'silent' });
  const { families } = await scrape(cluster.endpoints[0] as string);
  const texts = rules.map(file => readFileSync(file, 'utf8'));
  const recorded = texts.flatMap(text => [...text.matchAll(/- record: (\S+)/g)].map(match => match[1]));
  const known = new Set([...families.keys(), ...recorded, 'up', 'ALERTS']);
  const panels = [...readDashboards().values()].flatMap(dashboard => dashboard.panels);
  const expressions = [...texts, ...panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr))];
  const queried = new Set(
    expressions.flatMap(text => [...text.matchAll(/([a-zA-Z_:][\w:]*)\{/g)].map(match => match[1])),
  );
  assert.ok(queried.size > 80, `${queried.size} metrics`);
  const unknown = [...queried].filter(
    name => !known.has(name) && !known.has(name?.replace(/_(bucket|sum|count)$/, '')),
  );
  assert.deepEqual(unknown, []);
});

test('every alert has a rule test', () => {
  const alerts = readFileSync(rules[0] as string, 'utf8').matchAll(/^ +- alert: (\w+)$/gm);
  const examples = readFileSync(join(packageRoot, 'test', 'dashboards', 'rules.yml'), 'utf8');
  const missing = [...alerts]
    .map(match => match[1] as string)
    .filter(name => !examples.includes(`alertname: ${name}\n`));
  assert.deepEqual(missing, []);
});

async function temporary(): Promise<{ path: string; [Symbol.asyncDispose](): Promise<void> }> {
  const { path, remove } = await createTempDirectory('kvorum-dashboards-');
  return { path, [Symbol.asyncDispose]: remove };
}
