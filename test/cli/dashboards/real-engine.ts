/**
 * `kvorum dashboards --up` with a real container engine, Grafana and Prometheus. It downloads their images, so it is in
 * neither suite; the hosted workflow runs it. `ENGINE=podman` selects Podman.
 *
 *     node --test dist/test/cli/dashboards/real-engine.js
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startTestCluster } from '../../support/cluster.js';
import { readOutput, startKvorum } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { SLOW_STEP_TIMEOUT_MS } from '../../support/timeouts.js';
import { checkPanels } from './panels.js';
import { Run } from './support.js';

const ENGINE = process.env.ENGINE ?? 'docker';

const listContainers = () => readOutput(ENGINE, ['ps', '--all', '--quiet', '--filter', 'name=kvorum-dashboards-']);

for (const signal of ['SIGINT', 'SIGKILL'] as const) {
  test(`every panel of dashboards --up has data in Grafana, and ${signal} leaves no container`, async t => {
    const dataDir = temporaryDirectory(t);
    const cluster = await startTestCluster(t, { members: 3, dataDir });
    const before = await listContainers();
    const args = ['dashboards', '--up', '--runtime', ENGINE, '--data-dir', dataDir];
    const run = await new Run(startKvorum(t, args, { timeoutMs: SLOW_STEP_TIMEOUT_MS })).ready();
    assert.notEqual(await listContainers(), before);
    await checkPanels(run, cluster);
    assert.doesNotMatch(run.error, /^kvorum: /m);
    // The output ends with the watchdog.
    assert.equal(await run.stop(signal), signal === 'SIGINT' ? 0 : null);
    assert.equal(await listContainers(), before);
  });
}
