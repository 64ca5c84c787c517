/** Drills of real services: each incident finds its typical bug, and does not blame the corrected service. */
import assert from 'node:assert/strict';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { INCIDENT_NAMES, type IncidentName } from '../../../src/base/incidents.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { readOutput } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { packageRoot } from '../../support/package-root.js';
import { createGoModule, requirePeer } from '../../support/peers.js';
import { needsPosix } from '../../support/platform.js';
import { SLOW_STEP_TIMEOUT_MS } from '../../support/timeouts.js';
import { CONCURRENT, GATEWAY_REASONS, type Reasons, runDrill, toLine, WITH_USERS } from './run-drill.js';

const GO_REASONS: Reasons = {
  ...GATEWAY_REASONS,
  restart: /services\/api\/\w+ was not re/,
  'compact-watches': /config\/ was canceled, and not created again/,
};

/** Expects a failure with `reason`, or else a recovery. */
async function expectDrill(name: IncidentName, args: readonly string[], reason?: RegExp): Promise<void> {
  const { reasons, watches, keys } = await runDrill(name, args, reason !== undefined);
  if (reason) assert.match(reasons.join('\n'), reason);
  else assert.deepEqual([watches, keys.length], [['config/*'], 1]);
}

async function testService(t: TestContext, args: readonly string[], reasons?: Reasons): Promise<void> {
  // The longest incidents first.
  const tests = INCIDENT_NAMES.toReversed().flatMap(name => {
    const all = name === 'expire-tokens' ? [...WITH_USERS, ...args] : args;
    return [
      t.test(`${name}: the correct service recovers`, () => expectDrill(name, all)),
      reasons && t.test(`${name}: the typical bug fails`, () => expectDrill(name, [...all, name], reasons[name])),
    ];
  });
  await Promise.all(tests);
}

test("drills of a service on Go's client", CONCURRENT, async t => {
  if (requirePeer(t, 'go') === undefined) return;
  const cwd = temporaryDirectory(t);
  createGoModule(cwd);
  copyFileSync(join(packageRoot, 'test', 'cli', 'drill', 'service.go'), join(cwd, 'main.go'));
  for (const args of [['vet'], ['build', '-ldflags=-s -w', '-o', 'service']])
    await readOutput('go', [...args, '.'], { cwd, timeoutMs: SLOW_STEP_TIMEOUT_MS });
  await testService(t, ['--', join(cwd, 'service')], GO_REASONS);
});

// With more starts at once, a slow machine stalls a service for so long that its drill takes its start to be over.
test("drills of the examples on kvorum's client", { concurrency: 4 }, async t => {
  const example = (...path: string[]): string[] => [process.execPath, join(packageRoot, 'examples', ...path)];
  const elections = ['correct', 'buggy'].map(variant =>
    t.test(`the probe counts the leaders of two ${variant} replicas`, needsPosix('uses sh'), async () => {
      const ports = (await freePorts(2)).map(String);
      const replicas = ports.map(port => toLine([...example('election', 'replica.js'), port, variant]));
      const args = [
        '--probe',
        toLine([...example('election', 'probe.js'), ...ports]),
        '--',
        'sh',
        '-c',
        replicas.join(' & '),
      ];
      const { probeOutput } = await runDrill('lose-leases', args, variant === 'buggy');
      assert.deepEqual(probeOutput, variant === 'buggy' ? ['leaders: 2'] : undefined);
    }),
  );
  // The starts of eight more drills would stall these clusters for longer than the replicas' TTL.
  await Promise.all(elections);
  await testService(t, ['--tls', ...WITH_USERS, '--', ...example('registry', 'service.js'), 'root', 'secret']);
});
