/**
 * promtool parses the expressions and rules of dashboards/, and checks that the alerts fire when they should
 * (rules.yml).
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readDashboards, substituteVariables } from '../support/dashboards.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { requirePeer } from '../support/peers.js';
import { promtool } from '../support/prometheus.js';

const rules = ['alerts.yml', 'recording.yml'].map(name => join(packageRoot, 'dashboards', 'prometheus', 'rules', name));

test('promtool accepts the configuration, rules and panel expressions, and the rule tests pass', async t => {
  if (requirePeer(t, 'promtool') === undefined) return;
  const expressions = [...readDashboards().values()].flatMap(({ panels }) =>
    panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => substituteVariables(expr))),
  );
  const asRules = expressions.map((expr, at) => ({ record: `panel:expression:${at}`, expr }));
  const file = join(temporaryDirectory(t), 'panels.json');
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
